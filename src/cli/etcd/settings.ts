import type { KeptHistory, LimitOptions } from "../../services/etcd/index.ts";
import { parseFlag, integer as wholeNumber } from "../../tools/text/parsers.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import type { EtcdFlags } from "./flags.ts";
import { goDuration, goInteger } from "./go-syntax.ts";

type Warn = (message: string) => void;

const { MAX_SAFE_INTEGER, POSITIVE_INFINITY } = Number;
const NS_PER_MS = 1e6;
/** The largest request that fits a log entry. */
const MAX_REQUEST_BYTES = 63 << 20;
/** etcd's shortest interval between progress notifications. */
const MIN_PROGRESS_MS = 100;
/** The default of a JWT's option `ttl` in etcd. */
const JWT_LIFETIME_MS = 300_000;

/**
 * Converts etcd's sizes and durations to options of `startEtcd`. Zero and negative values mean what they do in etcd.
 * @param warn called for each value that is replaced by another.
 * @throws UsageError for a malformed value.
 */
export function settingsOf(values: EtcdFlags, warn: Warn) {
  const integer = (name: (`max-${string}` & keyof EtcdFlags) | "snapshot-count" | "quota-backend-bytes", min = 0) => {
    const text = values[name];
    return text === undefined ? undefined : parseSize(name, text, min);
  };
  const requestBytes = integer("max-request-bytes");
  if (requestBytes !== undefined && requestBytes > MAX_REQUEST_BYTES) {
    warn(`--max-request-bytes: ${requestBytes} is lowered to the maximum, ${MAX_REQUEST_BYTES}`);
  }
  const streams = integer("max-concurrent-streams");
  const quota = integer("quota-backend-bytes", -POSITIVE_INFINITY) ?? 0;
  const limits: LimitOptions = {
    maxRequestBytes: requestBytes && Math.min(requestBytes, MAX_REQUEST_BYTES),
    maxTxnOps: integer("max-txn-ops"),
    maxStreams: streams === 0 ? POSITIVE_INFINITY : streams,
    quotaBackendBytes: quota > 0 ? quota : undefined,
    watchProgressNotifyMs: progressInterval(values, warn),
    ...tokenLimits(values, warn),
  };
  return { snapshotEvery: integer("snapshot-count") || undefined, keepHistory: retention(values, warn), limits };
}

/** Accepts Go's integers, and the other subcommands' numbers such as 8e9. */
function parseSize(name: string, text: string, min: number): number {
  const value = goInteger(text);
  if (value !== undefined && value >= min) return Math.min(value, MAX_SAFE_INTEGER);
  return parseFlag(name, text, wholeNumber(0, MAX_SAFE_INTEGER));
}

/** @returns nanoseconds. */
function parseDuration(name: string, text: string): number {
  const ns = goDuration(text);
  if (ns === undefined) throw new UsageError(`--${name}: expected a duration such as 10s, got "${text}"`);
  return ns;
}

function retention(values: EtcdFlags, warn: Warn): KeptHistory | undefined {
  const name = "auto-compaction-retention";
  const { "auto-compaction-mode": mode = "periodic", [name]: text = "0" } = values;
  if (mode !== "periodic" && mode !== "revision") {
    throw new UsageError(`--auto-compaction-mode: expected periodic or revision, got "${mode}"`);
  }
  // Unlike etcd's other integers, this one is always decimal.
  const count = /^\s*\+?\d+\s*$/.test(text) ? Number(text) : undefined;
  const ns = goDuration(text);
  if (ns !== undefined && ns <= 0) {
    // etcd would compact all history without pause, which nobody can want.
    if (ns < 0) warn(`--${name}: "${text}" is negative, so all history is kept`);
    return undefined;
  }
  if (count === 0) return undefined;
  if (mode === "periodic")
    return { ms: count === undefined ? parseDuration(name, text) / NS_PER_MS : count * 3_600_000 };
  if (ns !== undefined) warn(`--${name}: in the mode revision, "${text}" means ${ns} revisions, as in etcd`);
  const revisions = count ?? ns ?? parseSize(name, text, 0);
  return revisions === 0 ? undefined : { revisions };
}

function progressInterval(values: EtcdFlags, warn: Warn): number | undefined {
  const current = "watch-progress-notify-interval";
  const name = values[current] === undefined ? (`experimental-${current}` as const) : current;
  const ms = parseDuration(name, values[name] ?? "0") / NS_PER_MS;
  if (ms <= 0) return undefined;
  if (ms < MIN_PROGRESS_MS) warn(`--${name}: "${values[name]}" is raised to the minimum, ${MIN_PROGRESS_MS}ms`);
  return Math.max(ms, MIN_PROGRESS_MS);
}

/** Tokens are always random strings, but they expire when those of the chosen type would in etcd. */
function tokenLimits({ "auth-token": token, "auth-token-ttl": idle = "0" }: EtcdFlags, warn: Warn): LimitOptions {
  const [type, ...options] = token.split(",").map((part) => part.trim());
  const option = (name: string) => options.find((one) => one.startsWith(`${name}=`))?.slice(name.length + 1);
  // Without a type, or with only a public key, etcd lets nobody log in with a password.
  if (type === "" || (type === "jwt" && option("pub-key") && !option("priv-key"))) {
    warn(`--auth-token: with "${token}" no token is valid, so users need a certificate`);
    return { tokenLifetimeMs: 0 };
  }
  if (type === "jwt") {
    const ttl = option("ttl");
    const tokenLifetimeMs = ttl ? Math.max(0, parseDuration("auth-token", ttl) / NS_PER_MS) : JWT_LIFETIME_MS;
    warn(`--auth-token: tokens expire after ${tokenLifetimeMs / 1_000} s, but are not JWTs, and end with the process`);
    return { tokenLifetimeMs, tokenIdleMs: POSITIVE_INFINITY };
  }
  if (type !== "simple") throw new UsageError(`--auth-token: expected simple or jwt, got "${type}"`);
  const seconds = goInteger(idle) ?? -1;
  if (seconds < 0) throw new UsageError(`--auth-token-ttl: expected a number of seconds, got "${idle}"`);
  return seconds > 0 ? { tokenIdleMs: seconds * 1_000 } : {};
}
