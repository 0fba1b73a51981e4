import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { performance } from "../../../timers.ts";

/** How long a reason is not logged again, in milliseconds. */
const QUIET_MS = 60_000;

/** Explanations of those verification codes of Node that do not speak for themselves. */
const EXPLANATIONS: Readonly<Record<string, string>> = {
  INVALID_PURPOSE:
    "keyUsage must allow digitalSignature, and extendedKeyUsage, also of the CAs, clientAuth; nsCertType must allow client",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "no trusted CA matches its issuer and authority key identifier",
  UNSPECIFIED: "look for a short key, SHA-1, an unknown critical extension, or a CA that may not sign it",
};

/** Reports a refused connection. `reason` is one of a fixed set of texts, so a client cannot flood the log. */
export type OnRefusal = (socket: Socket, reason: string) => void;

/** Logs each reason at most once a minute, with the address of the client. */
export function refusalLog(warn: (message: string) => void, now = performance.now): OnRefusal {
  const loggedAt = new Map<string, number>();
  return (socket: Socket & { readonly _parent?: Socket | null }, reason) => {
    if (now() - (loggedAt.get(reason) ?? -QUIET_MS) < QUIET_MS) return;
    loggedAt.set(reason, now());
    // Node reports an invalid certificate after closing the TLS socket. Only the TCP socket still knows the address then.
    const address = socket.remoteAddress ?? socket._parent?.remoteAddress ?? "a client";
    warn(`refused a TLS connection from ${address}: ${reason}. This reason is logged at most once a minute`);
  };
}

/** Why a handshake has failed; undefined if the client just left. `reason` is set in the errors of OpenSSL. */
export function handshakeFailure(error: Error & { readonly reason?: string }, socket: TLSSocket): string | undefined {
  if (!socket.authorizationError) return error.reason;
  const code = String(socket.authorizationError);
  return `its certificate fails with ${code}${code in EXPLANATIONS ? ` (${EXPLANATIONS[code]})` : ""}`;
}
