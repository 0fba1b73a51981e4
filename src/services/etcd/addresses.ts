import { invalidOption } from "../../base/options/invalid-option.ts";

/** Where the first member listens. The others use the following ports. */
export interface Address {
  readonly hosts: readonly string[];
  /** 0: each member picks a free port. */
  readonly port: number;
  readonly isTls: boolean;
}

/** Whether a host is reachable only from this machine. */
export function isLoopback(host: string): boolean {
  return /^(?:localhost|(?:::ffff:)?127\..*|::1)$/i.test(host);
}

/**
 * The loopback address that "localhost" has left out. Undefined if it is not among the hosts, or another covers that one.
 * @param bound the addresses that the hosts were resolved to.
 */
export function otherLoopback(hosts: readonly string[], bound: readonly string[]): string | undefined {
  if (!hosts.some((host) => host.toLowerCase() === "localhost") || bound.includes("::")) return undefined;
  if (!bound.includes("127.0.0.1") && !bound.includes("0.0.0.0")) return "127.0.0.1";
  return bound.includes("::1") ? undefined : "::1";
}

/** Parses an HTTP or HTTPS URL with an explicit port; undefined for anything else. */
export function addressOf(url: string): Address | undefined {
  // `URL` drops a port that is the default of its scheme.
  const [, port] = /^https?:\/\/[^/]+:(\d+)\/?$/i.exec(url) ?? [];
  if (port === undefined || !URL.canParse(url)) return undefined;
  const { protocol, hostname } = new URL(url);
  return { hosts: [hostname.replace(/^\[|\]$/g, "")], port: Number(port), isTls: protocol === "https:" };
}

/** The URL of a port on the address's first host. */
export function urlOf({ hosts: [host = ""], isTls }: Address, port: number): string {
  return `${isTls ? "https" : "http"}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** The addresses of the option `metricsUrls`. @throws RaftError `ERR_INVALID_OPTION` */
export function metricsAddresses(urls: readonly string[], hasTls: boolean): Address[] {
  return urls.map((url) => {
    const address = addressOf(url);
    if (address !== undefined && (hasTls || !address.isTls)) return address;
    const expected = address === undefined ? "a URL such as http://127.0.0.1:2381" : "http, or the option tls";
    throw invalidOption("metricsUrls", expected, url);
  });
}
