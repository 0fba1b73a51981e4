import type { TLSSocket, TlsOptions } from "node:tls";

/** The decisions about a TLS connection that Node's options cannot express. */
export interface TlsPolicy {
  /** The options for the next handshake: the same object until the certificate changes. */
  options(): TlsOptions;
  /** Why a client that has completed the handshake is refused; undefined to serve it. */
  refusalOf(socket: TLSSocket): string | undefined;
  /** Whether the common name in a client's certificate is its user name. */
  readonly namesUsers: boolean;
}

/** The key under which TLS options carry a policy. It is a symbol, since it is not part of the public options. */
export const POLICY = Symbol("TLS policy");

/** Node's TLS options, which may carry a policy. */
export type PortTls = TlsOptions & { readonly [POLICY]?: TlsPolicy };

/** The policy that the options carry. By default they never change, and the handshake alone decides. */
export function policyOf(tls: PortTls): TlsPolicy {
  return tls[POLICY] ?? { options: () => tls, refusalOf: () => undefined, namesUsers: true };
}

/** The common name in the client's certificate, if it presented one that was verified. Of several, Go takes the last. */
export function commonNameOf(socket: TLSSocket): string {
  if (!socket.authorized) return "";
  return [socket.getPeerCertificate().subject?.CN].flat().at(-1) ?? "";
}
