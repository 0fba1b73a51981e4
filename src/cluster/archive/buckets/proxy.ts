import { BlockList, isIP } from "node:net";
import { unlessThrown } from "../../../base/errors/thrown.ts";

// Reads the standard variables for a proxy, as curl does. Neither Node.js nor the package proxy-from-env matches a
// range of addresses such as 10.0.0.0/8.

/** Where a request goes. The protocol ends with a colon. */
export interface Target {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number | undefined;
}

/** Whether any request may go through a proxy. */
export function hasProxy(): boolean {
  return variable("http_proxy") !== undefined || variable("https_proxy") !== undefined;
}

/**
 * The proxy for a request; undefined if it goes directly.
 * @throws Error if the variable is not the URL of a proxy. The message does not quote it, since it may have a password.
 */
export function proxyFor({ protocol, hostname, port }: Target): URL | undefined {
  const isSecure = protocol === "https:";
  const setting = variable(isSecure ? "https_proxy" : "http_proxy");
  const exceptions =
    variable("no_proxy")
      ?.value.toLowerCase()
      .split(/[\s,]+/) ?? [];
  const isExcepted = (pattern: string) => matches(pattern, bare(hostname.toLowerCase()), port ?? (isSecure ? 443 : 80));
  if (setting === undefined || exceptions.some(isExcepted)) return undefined;
  const { name, value } = setting;
  const url = unlessThrown(() => new URL(value.includes("://") ? value : `http://${value}`));
  // A password with an unescaped / ? or # would be taken for a part of the address.
  const isAddress = url !== undefined && /^https?:$/.test(url.protocol) && url.pathname + url.search + url.hash === "/";
  if (isAddress && unlessThrown(() => secretsOf(url)) !== undefined) return url;
  throw new Error(
    `${name} must be a proxy's URL, such as http://proxy:3128 or https://user:password@proxy, with special characters ` +
      "in the password percent-encoded. To do without the proxy, add the store's host to NO_PROXY",
  );
}

/** The credentials in a proxy's URL, in each form in which an answer could quote them. */
export function secretsOf({ username, password }: URL): string[] {
  if (username + password === "") return [];
  const decoded = [username, password].map(decodeURIComponent);
  return [Buffer.from(decoded.join(":")).toString("base64"), password, username, ...decoded];
}

/** @param pattern `*`, a range such as `10.0.0.0/8`, or an address or a domain with an optional port. */
function matches(pattern: string, host: string, port: number): boolean {
  if (pattern === "*") return true;
  const [, network, bits] = /^(.+)\/(\d+)$/.exec(pattern) ?? [];
  if (network !== undefined) return unlessThrown(() => isInRange(host, bare(network), Number(bits))) ?? false;
  const [, name = pattern, onlyPort = port] = (isIP(pattern) === 0 && /^(.+):(\d+)$/.exec(pattern)) || [];
  const domain = bare(name).replace(/^\*?\./, "");
  return Number(onlyPort) === port && (host === domain || (isIP(host) === 0 && host.endsWith(`.${domain}`)));
}

function isInRange(host: string, network: string, bits: number): boolean {
  const familyOf = (address: string) => (isIP(address) === 6 ? "ipv6" : "ipv4");
  const range = new BlockList();
  range.addSubnet(network, bits, familyOf(network));
  return range.check(host, familyOf(host));
}

/** A host without the brackets of an IPv6 address, and without a final dot. */
function bare(host: string): string {
  return host.replace(/^\[|[\].]$/g, "");
}

/** The lower-case form has precedence. */
function variable(lowerCase: string): { readonly name: string; readonly value: string } | undefined {
  return [lowerCase, lowerCase.toUpperCase()]
    .map((name) => ({ name, value: process.env[name]?.trim() ?? "" }))
    .find(({ value }) => value !== "");
}
