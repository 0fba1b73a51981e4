import type { TlsOptions } from "node:tls";
import { invalidOption } from "../actors/parse-strictly.ts";
import { type LimitOptions, limitsOf } from "./limits.ts";
import type { KeptHistory } from "./member/auto-compaction.ts";

/** Where an etcd listens, and what its clients may ask. */
export interface ServeOptions {
  /** The address to listen on, or several. Default 127.0.0.1, which only this machine reaches. */
  readonly host?: string | readonly string[] | undefined;
  /** The port of the first peer; the others have the next ones. Default 0: each has a free one. */
  readonly port?: number | undefined;
  /**
   * Certificate and key, as `tls.createServer` of Node takes them. With `ca` and `requestCert: true` clients need a certificate too; when
   * etcd's auth is enabled, its common name is the name of the user. Default: no TLS.
   */
  readonly tls?: TlsOptions | undefined;
  /** The URLs that clients are told when they ask for the members, in the order of the peers. Default: `hosts`. */
  readonly advertise?: readonly string[] | undefined;
  /**
   * The host names that requests by plain HTTP may have in their Host header, or ["*"] for all. gRPC and TLS are not affected. Default: when
   * all of `host` is loopback, IP addresses, this machine's own names and those in `advertise`; otherwise all.
   */
  readonly hostWhitelist?: readonly string[] | undefined;
  /**
   * The origins of web pages that may use the JSON gateway, such as "http://localhost:3000", or ["*"] for all. Default: none when some of
   * `host` is loopback; otherwise pages may send requests, but not read the responses.
   */
  readonly cors?: readonly string[] | undefined;
  /**
   * Further URLs that serve only `/metrics`, `/version` and the health checks, such as "http://127.0.0.1:2381". The port is that of the
   * first peer, as in `port`. A URL with https uses `tls`. Default: none.
   */
  readonly metricsUrls?: readonly string[] | undefined;
  /** How much history stays readable. Default: all, until a client or `compact()` compacts it. */
  readonly keepHistory?: KeptHistory | undefined;
  /** What clients may ask. */
  readonly limits?: LimitOptions | undefined;
}

/** Checks the options before anything is started. A limit that does not exist gets a warning. @throws RaftError `ERR_INVALID_OPTION` */
export function checkServeOptions(options: ServeOptions): void {
  for (const name of ["advertise", "hostWhitelist", "cors", "metricsUrls"] as const) {
    const list: unknown = options[name] ?? [];
    if (!Array.isArray(list) || list.some((item) => typeof item !== "string")) {
      throw invalidOption(name, "an array of strings", list);
    }
  }
  const origin = options.cors?.find((one) => one !== "*" && one !== "null" && !one.includes("://"));
  if (origin !== undefined) throw invalidOption("cors", 'origins such as "http://localhost:3000", or "*"', origin);
  const { keepHistory } = options;
  const { revisions, ms } = Object(keepHistory);
  if (keepHistory !== undefined && !((ms ?? revisions) >= 0)) {
    throw invalidOption("keepHistory", "{ revisions: 1000 } or { ms: 3_600_000 }", keepHistory);
  }
  const limits = limitsOf(options.limits);
  for (const name of Object.keys(options.limits ?? {})) {
    if (!(name in limits))
      process.emitWarning(`limits.${name} has no effect. The limits are ${Object.keys(limits).join(", ")}.`);
  }
}
