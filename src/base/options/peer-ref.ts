import { inspect } from "node:util";

/** Names a peer: its id, or its handle, such as a `Peer`. */
export type PeerRef = string | { readonly id: string };

export function isPeerRef(value: unknown): value is PeerRef {
  return typeof value === "string" || typeof Object(value).id === "string";
}

/** The id of a peer. Any other object, such as a promise, becomes text that the error of an unknown peer can quote. */
export function peerIdOf(peer: PeerRef): string {
  if (typeof peer !== "object" || peer === null) return peer;
  if (peer instanceof Promise) return "a promise: await it";
  return typeof peer.id === "string" ? peer.id : inspect(peer, { depth: 0, breakLength: Number.POSITIVE_INFINITY });
}
