import { numberIn } from "../../base/options/option-types.ts";
import { parseStrictly } from "../../base/options/parse-strictly.ts";
import { fitted } from "../../base/system/memory-limit.ts";

/** Limits on clients, and the interval of progress notifications. Limits that etcd also has use etcd's default. */
export interface Limits {
  /** The maximum size of a write request, in bytes. Default 1.5 MiB. */
  readonly maxRequestBytes: number;
  /** The maximum number of operations in a transaction. Default 128. */
  readonly maxTxnOps: number;
  /** The total size of all keys and their history at which puts are refused, in bytes. Default: no limit. */
  readonly quotaBackendBytes: number;
  /** The maximum number of concurrent calls per connection. Default 10,000. */
  readonly maxStreams: number;
  /** The maximum number of connections across all ports. Further ones are closed immediately. Default 10,000. */
  readonly maxConnections: number;
  /** The memory for the calls of one connection, in bytes: headers, requests and unread responses. At least 1 MiB. Default 128 MiB, and less in a small container. */
  readonly maxConnectionBytes: number;
  /** The same for all connections together. At least 1 MiB. Default 256 MiB, and less in a small container. */
  readonly maxClientBytes: number;
  /** How long a client may leave a handshake or a request unfinished, in milliseconds. Default 20,000. */
  readonly requestTimeoutMs: number;
  /** The maximum number of watchers per member. Default 100,000. */
  readonly maxWatchers: number;
  /**
   * The interval between progress notifications for idle watchers that request them, in milliseconds. Default 600,000
   * (ten minutes), which 0 also selects, as in etcd.
   */
  readonly watchProgressNotifyMs: number;
  /** How long an unused auth token stays valid, in milliseconds. Default 300,000 (five minutes). */
  readonly tokenIdleMs: number;
  /** How long an auth token stays valid even if it is used, in milliseconds. With 0, none is valid. Default: no limit. */
  readonly tokenLifetimeMs: number;
}

/** {@link Limits}, each of them optional. */
export type LimitOptions = { readonly [Name in keyof Limits]?: Limits[Name] | undefined };

/** Fills in the defaults. @throws RaftError `ERR_INVALID_OPTION` when a limit is not a number or is too small. */
export function limitsOf(options: LimitOptions = {}): Limits {
  const limit = (name: keyof Limits, fallback: number, least = 0): number => {
    const { [name]: value = fallback } = options;
    return parseStrictly(numberIn(`a number of at least ${least}`, least), value, `limits.${name}`);
  };
  return {
    maxRequestBytes: limit("maxRequestBytes", 1_536 << 10),
    maxTxnOps: limit("maxTxnOps", 128),
    quotaBackendBytes: limit("quotaBackendBytes", Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY),
    maxStreams: limit("maxStreams", 10_000),
    maxConnections: limit("maxConnections", 10_000, 1),
    maxConnectionBytes: limit("maxConnectionBytes", fitted(128 << 20), 1 << 20),
    maxClientBytes: limit("maxClientBytes", fitted(256 << 20), 1 << 20),
    requestTimeoutMs: limit("requestTimeoutMs", 20_000, 1),
    maxWatchers: limit("maxWatchers", 100_000),
    watchProgressNotifyMs: limit("watchProgressNotifyMs", 0) || 600_000,
    tokenIdleMs: limit("tokenIdleMs", 300_000),
    tokenLifetimeMs: limit("tokenLifetimeMs", Number.POSITIVE_INFINITY),
  };
}
