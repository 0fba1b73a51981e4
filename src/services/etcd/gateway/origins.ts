import { isIP } from "node:net";
import { hostname } from "node:os";
import { type Address, isLoopback } from "../addresses.ts";
import type { Exchange } from "../transport/exchange.ts";
import { type HttpResponse, quoted, textResponse } from "./responses.ts";

/*
 * Protects the gateway from web pages. A page can POST to any address without a preflight, but the browser then adds an
 * Origin. A page can also make its own name resolve to 127.0.0.1 (DNS rebinding), but the browser then sends that name
 * as the Host.
 */

/** Which clients may use a port over plain HTTP. */
export interface OriginOptions extends Pick<Address, "hosts" | "isTls"> {
  /** The URLs advertised to clients. */
  readonly advertise?: readonly string[] | undefined;
  readonly hostWhitelist?: readonly string[] | undefined;
  readonly cors?: readonly string[] | undefined;
}

/** The verdict on a request. */
export interface Admission {
  /** The CORS headers of its response. */
  readonly headers: HttpResponse["headers"];
  /** A refusal, or the response to a preflight. Undefined if the request is to be served. */
  readonly answer?: HttpResponse;
}

/** Creates the check of Host and Origin for a port. */
export function originCheck(options: OriginOptions): (request: Pick<Exchange, "method" | "headers">) => Admission {
  const { hosts, isTls, advertise = [], hostWhitelist = [], cors } = options;
  const isKnown = hostWhitelist.length > 0 ? listedHosts(hostWhitelist) : ownHosts(advertise);
  // With TLS, the certificate does not match a rebound name.
  const checksHost = !isTls && (hostWhitelist.length > 0 || hosts.every(isLoopback));
  const origins = new Set(cors?.map(originOf));
  return ({ method, headers: requestHeaders }) => {
    const authority = String(requestHeaders["host"] ?? "").toLowerCase();
    const host = hostOf(authority);
    if (checksHost && !isKnown(host)) return { headers: {}, answer: wrongHost(host) };
    const origin = requestHeaders["origin"]?.toString();
    const listed = ["*", origin].find((one) => one !== undefined && origins.has(one));
    const headers = listed === undefined ? {} : corsHeaders(listed);
    if (method === "OPTIONS") return { headers, answer: { status: 200, headers: {}, text: "" } };
    if (origin === undefined || listed !== undefined) return { headers };
    // A proxy may serve a page and the gateway under one name.
    const isOwn = origin.replace(/^https?:\/\//, "") === authority && (isTls || isKnown(host));
    return isOwn ? { headers } : { headers, answer: wrongOrigin(origin) };
  };
}

function listedHosts(whitelist: readonly string[]): (host: string) => boolean {
  const hosts = new Set(whitelist.map(hostOf));
  return (host) => hosts.has("*") || hosts.has(host);
}

/** The hosts that an attacker's DNS server cannot control. A browser always sends a Host. */
function ownHosts(advertise: readonly string[]): (host: string) => boolean {
  const advertised = advertise.map((url) => (URL.canParse(url) && new URL(url).host) || url);
  const hosts = new Set(["", "localhost", "host.docker.internal", hostname(), ...advertised].map(hostOf));
  return (host) => hosts.has(host) || isIP(host) !== 0 || host.endsWith(".localhost");
}

/** The name or address in `host:port`, in lower case and without brackets or a final dot. */
function hostOf(authority: string): string {
  const host = isIP(authority) === 0 ? authority.replace(/:\d*$/, "") : authority;
  return host.replace(/^\[|[\].]$/g, "").toLowerCase();
}

/** An origin as browsers write it: in lower case, without a path or a default port. */
function originOf(url: string): string {
  return /^https?:/i.test(url) && URL.canParse(url) ? new URL(url).origin : url;
}

function corsHeaders(origin: string): HttpResponse["headers"] {
  return {
    "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
    "access-control-allow-origin": origin,
    "access-control-allow-headers": "accept, content-type, authorization",
    vary: "origin",
  };
}

function wrongHost(host: string): HttpResponse {
  const advice = "add it to --host-whitelist (the option hostWhitelist), or use TLS";
  return textResponse(421, `The Host ${quoted(host)} is refused, to prevent DNS rebinding. To allow it, ${advice}.\n`);
}

function wrongOrigin(origin: string): HttpResponse {
  const advice = "add it to --cors (the option cors)";
  return textResponse(403, `Requests from the Origin ${quoted(origin)} are refused. To allow them, ${advice}.\n`);
}
