import { clearTimeout, performance, setTimeout } from "../../timers.ts";
import { EtcdError } from "../errors.ts";
import type { Call } from "../transport/call.ts";
import type { Exchange } from "../transport/exchange.ts";
import { quoted } from "./answers.ts";

const PREFIX = "grpc-metadata-";
const UNITS_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };
/** Node's timers fire at once when they are set to more, which is about 25 days. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** The headers as gRPC has them: `Grpc-Metadata-Name` stands for `name`. */
export function metadataOf({ headers }: Exchange): Call["headers"] {
  const given = Object.entries(headers).filter(([name]) => name.startsWith(PREFIX));
  return { ...headers, ...Object.fromEntries(given.map(([name, value]) => [name.slice(PREFIX.length), value])) };
}

/** Whether the client wants an error when the member has no leader, and not to wait for one. */
export function needsLeader(metadata: Call["headers"]): boolean {
  return metadata["hasleader"] === "true";
}

/**
 * The deadline that `Grpc-Timeout` sets, as a time of `performance.now()`; Infinity without that header.
 * @throws EtcdError (INVALID_ARGUMENT) when the header is malformed.
 */
export function deadlineOf({ headers }: Exchange): number {
  const given = String(headers["grpc-timeout"] ?? "");
  if (given === "") return Number.POSITIVE_INFINITY;
  const [, amount, unit = ""] = /^(\d{1,19})([HMSmun])$/.exec(given) ?? [];
  const unitMs = UNITS_MS[unit];
  if (unitMs !== undefined) return performance.now() + Number(amount) * unitMs;
  throw new EtcdError("INVALID_ARGUMENT", `invalid grpc-timeout: ${quoted(given)}: write it as in 5S or 100m`);
}

/** Calls `expire` at the deadline, unless the exchange is closed before; at once if the deadline has passed. */
export function atDeadline(exchange: Exchange, deadline: number, expire: (error: EtcdError) => void): void {
  const leftMs = deadline - performance.now();
  if (leftMs > MAX_TIMER_MS) return;
  const fire = () => expire(new EtcdError("DEADLINE_EXCEEDED", "context deadline exceeded"));
  if (leftMs <= 0) fire();
  else {
    const timer = setTimeout(fire, leftMs).unref();
    exchange.whenClosed(() => clearTimeout(timer));
  }
}
