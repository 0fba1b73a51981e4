import { clearTimeout, performance, setTimeout } from "../../../timers.ts";
import { EtcdError } from "../errors.ts";
import type { RpcCall } from "../transport/call.ts";
import type { Exchange } from "../transport/exchange.ts";
import { deadlineExceeded, deadlineOf as parseTimeout } from "../transport/grpc-timeout.ts";

const PREFIX = "grpc-metadata-";

/** Converts the headers to gRPC metadata: `Grpc-Metadata-Name` becomes `name`. */
export function metadataOf({ headers }: Exchange): RpcCall["headers"] {
  const prefixed = Object.entries(headers).filter(([name]) => name.startsWith(PREFIX));
  return { ...headers, ...Object.fromEntries(prefixed.map(([name, value]) => [name.slice(PREFIX.length), value])) };
}

/**
 * The deadline that `Grpc-Timeout` sets, as a time of `performance.now()`; Infinity without that header.
 * @throws EtcdError (INVALID_ARGUMENT) when the header is malformed.
 */
export function deadlineOf({ headers }: Exchange): number {
  try {
    return parseTimeout(headers["grpc-timeout"]?.toString());
  } catch (error) {
    // Over gRPC the code is INTERNAL.
    throw new EtcdError("INVALID_ARGUMENT", (error as Error).message);
  }
}

/** Calls `expire` at the deadline, unless the exchange closes first; immediately if the deadline has passed. */
export function atDeadline(exchange: Exchange, deadline: number, expire: (error: EtcdError) => void): void {
  const leftMs = deadline - performance.now();
  if (leftMs === Number.POSITIVE_INFINITY) return;
  const fire = () => expire(deadlineExceeded());
  if (leftMs <= 0) fire();
  else {
    const timer = setTimeout(fire, leftMs).unref();
    exchange.whenClosed(() => clearTimeout(timer));
  }
}
