import { RaftError } from "../base/errors.ts";
import { type Address, addressOf } from "../etcd/addresses.ts";
import { type KeptHistory, startEtcd } from "../etcd/index.ts";
import { ETCD_VERSION } from "../etcd/services/cluster.ts";
import { storedPeers } from "../etcd/stored-peers.ts";
import { failureLogger, report, untilNoneIsLeft } from "./etcd-failures.ts";
import { flagsWithoutEffect, parseFlags } from "./etcd-flags.ts";
import { tlsOf } from "./etcd-tls.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { parseInteger, printAnswer, UsageError } from "./usage.ts";

/** Joins names with commas, wrapped to fit a terminal. */
function wrapped(names: readonly string[]): string {
  const lines = [""];
  for (const name of names) {
    const last = lines.at(-1) ?? "";
    if (last.length + name.length > 115) lines.push(`  ${name}`);
    else lines[lines.length - 1] = last === "" ? `  ${name}` : `${last}, ${name}`;
  }
  return lines.join(",\n");
}

const HELP = `flotilla etcd: serves etcd's v3 API on this machine

Any etcd client can use it. The keys are stored in --data-dir, and survive a restart.

Options, which are etcd's flags:
  --listen-client-urls <urls>    where to listen; all URLs must have the same port (default: http://localhost:2379)
  --advertise-client-urls <url>  the URL that the member list reports to clients (default: the same)
  --listen-metrics-urls <urls>   further URLs, which serve only /metrics, /version, /health, /livez and /readyz
  --host-whitelist <names>       the Host headers that plain HTTP may have, or * (default: on loopback, IP addresses, this
                                 machine's names and the advertised ones; otherwise *)
  --cors <origins>               the web pages that may use the JSON gateway, or * (default: on loopback, none)
  --config-file <file>           etcd's YAML file; etcd's other flags and the environment are then ignored
  --name <name>                  the name of the member (default: default)
  --data-dir <directory>         where the keys are stored (default: <name>.etcd)
  --max-request-bytes <n>        the maximum size of a write request (default: 1572864)
  --max-txn-ops <n>              the maximum number of operations in a transaction (default: 128)
  --max-concurrent-streams <n>   the maximum number of concurrent calls per connection (default: 10000)
  --quota-backend-bytes <n>      the size above which puts are rejected; 0 for no limit (default: 0)
  --snapshot-count <n>           the maximum number of log entries between snapshots (default: 100000)
  --auto-compaction-retention <n>, --auto-compaction-mode <periodic|revision>
                                 how much history is kept: a number of hours or revisions, or a duration such as 30m
                                 (default: 0, which is all, and periodic)
  --watch-progress-notify-interval <duration>, --experimental-watch-progress-notify-interval <duration>
                                 how often idle watchers get a progress notification (default: 10m)
  --cert-file <file>, --key-file <file>
                                 the certificate and key for TLS, for a URL that begins with https
  --cipher-suites <names>        which ciphers TLS may use
  --client-cert-auth, --trusted-ca-file <file>, --client-crl-file <file>
                                 clients need an unrevoked certificate signed by a trusted CA
  --unsafe-no-fsync              the latest writes may be lost if the machine fails
  --version                      prints the version of etcd's API that is served
  --help                         this text

  --peers <n>                    not etcd's: the number of members, on consecutive ports (default: 1)
  --verify <full|ends|false>     not etcd's: how much of the stores is checked for damage at the start
                                 (default: all, but in the background for large stores)
  --directories <paths>          not etcd's: existing directories on several disks, with commas between them, instead of
                                 --data-dir and --peers; a new cluster has one member in each
  --repair                       not etcd's: a member whose store is lost or damaged is replaced by a new one

Flags can also be set in the environment: --data-dir as ETCD_DATA_DIR.

These flags of etcd are accepted, and have no effect here:
${wrapped(flagsWithoutEffect)}

A member that crashes or fails is reported on stderr.

Exit codes: 0 stopped by SIGINT or SIGTERM, 1 it could not start or all members have failed, 2 wrong usage.
`;

const INTERVAL = "watch-progress-notify-interval";

/** The subcommand `etcd`. @returns the exit code. @throws UsageError; what `startEtcd` throws. */
export async function etcd(args: string[]): Promise<number> {
  const values = parseFlags(args, process.env, report);
  if (values.help) return printAnswer(HELP);
  if (values.version) return printAnswer(`etcd Version: ${ETCD_VERSION}\n`);
  try {
    return await serve(values);
  } catch (error) {
    if (!(error instanceof UsageError) || !values["config-file"]) throw error;
    throw new UsageError(`${values["config-file"]}: ${error.message}`);
  }
}

async function serve(values: ReturnType<typeof parseFlags>): Promise<number> {
  const { "advertise-client-urls": advertised } = values;
  const { isTls, hosts, port } = parseClientUrls(values["listen-client-urls"]);
  const metricsUrls = listOf(values["listen-metrics-urls"]);
  if (metricsUrls?.some((url) => parseUrl("listen-metrics-urls", url).isTls && !isTls)) {
    throw new UsageError("--listen-metrics-urls: https needs --listen-client-urls with https, and its certificate");
  }
  const tls = tlsOf(values, isTls, report);
  const number = (
    option: "max-request-bytes" | "max-txn-ops" | "max-concurrent-streams" | "quota-backend-bytes" | "snapshot-count",
    max: number,
  ) => {
    const text = values[option];
    return text === undefined ? undefined : parseInteger(option, text, 0, max);
  };
  const intervalFlag = values[INTERVAL] === undefined ? (`experimental-${INTERVAL}` as const) : INTERVAL;
  const interval = values[intervalFlag];
  const place = placeOf(values);
  const interrupt = listenForInterrupt();
  const server = await startEtcd({
    ...place,
    repair: values.repair,
    durability: values["unsafe-no-fsync"] ? "process" : "disk",
    snapshotEvery: number("snapshot-count", Number.MAX_SAFE_INTEGER),
    host: hosts,
    port,
    ...tls,
    advertise: listOf(advertised),
    metricsUrls,
    hostWhitelist: listOf(values["host-whitelist"]),
    cors: listOf(values.cors),
    verify: values.verify === undefined ? undefined : parseVerify(values.verify),
    logger: failureLogger,
    keepHistory: parseRetention(values["auto-compaction-mode"], values["auto-compaction-retention"]),
    limits: {
      maxRequestBytes: number("max-request-bytes", 63 << 20),
      maxTxnOps: number("max-txn-ops", Number.MAX_SAFE_INTEGER),
      maxStreams: number("max-concurrent-streams", 2 ** 32 - 1),
      quotaBackendBytes: number("quota-backend-bytes", Number.MAX_SAFE_INTEGER) || undefined,
      watchProgressNotifyMs: interval === undefined ? undefined : parseDuration(intervalFlag, interval) || undefined,
    },
  });
  const where = place.directories?.join(", ") ?? place.directory;
  process.stdout.write(`etcd's v3 API is served at ${server.hosts.join(", ")}, with the keys in ${where}\n`);
  if (metricsUrls !== undefined) process.stdout.write(`metrics are served at ${server.metricsUrls.join(", ")}\n`);
  await untilNoneIsLeft(server.supervisor, interrupt.signal);
  const hasFailed = !interrupt.signal.aborted;
  if (hasFailed) report("no member is left");
  await server.stop();
  interrupt.release();
  return hasFailed ? 1 : 0;
}

/** The storage location and the member names. */
function placeOf(values: ReturnType<typeof parseFlags>) {
  const { name, "data-dir": dataDir } = values;
  const peers = parseInteger("peers", values.peers, 1, 64);
  const directories = listOf(values.directories);
  if (values.directories !== undefined) {
    if (directories === undefined) throw new UsageError(`--directories: expected paths, got "${values.directories}"`);
    if (dataDir !== undefined || peers !== 1) throw new UsageError("--directories: leave out --data-dir and --peers");
    return { directories };
  }
  const directory = dataDir ?? `${name}.etcd`;
  const stored = storedPeers(directory, peers) ?? storedPeers(directory, undefined);
  if (stored !== undefined && stored.length !== peers) {
    const message = `${directory} has ${stored.length} members, not ${peers}: give --peers ${stored.length}`;
    throw new RaftError("ERR_INVALID_OPTION", message);
  }
  const names = peers === 1 ? [name] : Array.from({ length: peers }, (_, at) => `${name}${at + 1}`);
  return { directory, peers: stored ?? names };
}

/** Splits a comma-separated list; undefined if it is empty. */
function listOf(text = ""): string[] | undefined {
  const items = text.split(",").flatMap((item) => item.trim() || []);
  return items.length === 0 ? undefined : items;
}

function parseUrl(option: string, url: string): Address {
  const address = addressOf(url);
  if (address !== undefined) return address;
  throw new UsageError(`--${option}: expected a URL such as http://127.0.0.1:2379, got "${url}"`);
}

/** @param text comma-separated URLs. */
function parseClientUrls(text: string): Address {
  const addresses = (listOf(text) ?? [text]).map((url) => parseUrl("listen-client-urls", url));
  const { port, isTls } = addresses[0] as Address;
  if (addresses.some((other) => other.port !== port || other.isTls !== isTls)) {
    throw new UsageError(`--listen-client-urls: all URLs must have the same port, and TLS or not, got "${text}"`);
  }
  return { hosts: addresses.flatMap(({ hosts }) => hosts), port, isTls };
}

function parseVerify(text: string): "full" | "ends" | false {
  if (text === "full" || text === "ends") return text;
  if (text === "false") return false;
  throw new UsageError(`--verify: expected full, ends or false, got "${text}"`);
}

const UNITS_MS: Readonly<Record<string, number>> = { ns: 1e-6, us: 1e-3, ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

function parseRetention(mode: string, text: string): KeptHistory | undefined {
  if (mode !== "periodic" && mode !== "revision") {
    throw new UsageError(`--auto-compaction-mode: expected periodic or revision, got "${mode}"`);
  }
  if (text === "0") return undefined;
  const option = "auto-compaction-retention";
  if (mode === "revision") return { revisions: parseInteger(option, text, 1, Number.MAX_SAFE_INTEGER) };
  return { ms: parseDuration(option, /^\d+$/.test(text) ? `${text}h` : text) };
}

/** Parses a Go duration, such as 1m30s. @returns milliseconds. */
function parseDuration(option: string, text: string): number {
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)(ns|us|ms|s|m|h)/g)];
  if (parts.length === 0 || parts.map(([part]) => part).join("") !== text) {
    throw new UsageError(`--${option}: expected a duration such as 10s, got "${text}"`);
  }
  return parts.reduce((sum, [, number, unit = "s"]) => sum + Number(number) * (UNITS_MS[unit] ?? 0), 0);
}
