import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage, Server } from "node:http";
import type { AddressInfo } from "node:net";

// A server that only this machine can reach, at a URL whose path begins with a secret token.

export function newToken(): string {
  return randomBytes(16).toString("base64url");
}

/** Listens at 127.0.0.1. @returns the secret URL. @throws Node's error if the port cannot be bound. */
export async function listenLocally(server: Server, port: number, token: string): Promise<string> {
  await once(server.listen({ host: "127.0.0.1", port }), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/${token}/`;
}

/** Closes the port and all connections. */
export function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

/**
 * The host names under which a local browser reaches the page. Through a tunnel, the port may differ from the server's.
 */
const LOOPBACK = new Set(["127.0.0.1", "localhost", "[::1]"]);

/**
 * Authorizes a request. Returns the path after the token, or undefined if the request is refused.
 *
 * Any site that the user visits can send requests to this machine. But such a site does not know the token and sends
 * its own Origin. If it rebinds its name to 127.0.0.1, it still sends that name as the Host.
 */
export function admitted({ url = "", headers }: IncomingMessage, token: string): string | undefined {
  const { host = "", origin } = headers;
  if (!LOOPBACK.has(host.replace(/:\d+$/, ""))) return undefined;
  if (origin !== undefined && origin !== `http://${host}`) return undefined;
  const [, presented = "", path] = /^\/([^/?]*)(\/[^?]*)?(?:\?|$)/.exec(url) ?? [];
  return isEqual(presented, token) ? (path ?? "") : undefined;
}

/** Compares hashes in constant time, so that timing reveals nothing about the token. */
function isEqual(one: string, other: string): boolean {
  const hash = (text: string) => createHash("sha256").update(text).digest();
  return timingSafeEqual(hash(one), hash(other));
}
