import { performance } from "../../../timers.ts";
import { EtcdError } from "../errors.ts";

const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };

/**
 * Parses the header `grpc-timeout`.
 * @returns the deadline in milliseconds of `performance.now()`; Infinity without the header.
 * @throws EtcdError `INTERNAL` when it is malformed.
 */
export function deadlineOf(timeout: string | undefined): number {
  if (timeout === undefined) return Number.POSITIVE_INFINITY;
  if (!/^\d{1,8}[HMSmun]$/.test(timeout)) {
    const advice = "use at most 8 digits and one of the units H, M, S, m, u and n";
    throw new EtcdError("INTERNAL", `malformed grpc-timeout ${JSON.stringify(timeout)}: ${advice}`);
  }
  return performance.now() + Number.parseInt(timeout, 10) * (UNIT_MS[timeout.slice(-1)] as number);
}

/** The error for a call whose deadline has passed, with etcd's message. */
export function deadlineExceeded(): EtcdError {
  return new EtcdError("DEADLINE_EXCEEDED", "context deadline exceeded");
}

/** The error of a request that its client has left unfinished. */
export function requestTimedOut(): EtcdError {
  return new EtcdError("DEADLINE_EXCEEDED", "the rest of the request did not arrive within limits.requestTimeoutMs");
}
