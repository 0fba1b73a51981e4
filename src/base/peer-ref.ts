import { inspect } from "node:util";

/** Names a peer: its id, or its handle, such as a `Peer`. */
export type PeerRef = string | { readonly id: string };

/** What the options of these names accept besides their declared types. */
interface Refs {
  directory: URL;
  directories: readonly (string | URL)[];
  record: URL;
  id: PeerRef;
  peers: readonly PeerRef[];
  via: readonly PeerRef[];
}

/**
 * Options as a function accepts them: a path may be a `file:` URL, and a peer's id may be its handle. The option types
 * themselves declare strings, so that a program can read its own options as such.
 */
export type WithRefs<Options> = {
  [Name in keyof Options]: Name extends keyof Refs ? Options[Name] | Refs[Name] : Options[Name];
};

export function isPeerRef(value: unknown): value is PeerRef {
  return typeof value === "string" || typeof Object(value).id === "string";
}

/** The id of a peer. Any other object, such as a promise, becomes text that the error of an unknown peer can quote. */
export function peerIdOf(peer: PeerRef): string {
  if (typeof peer !== "object" || peer === null) return peer;
  if (peer instanceof Promise) return "a promise: await it";
  return typeof peer.id === "string" ? peer.id : inspect(peer, { depth: 0, breakLength: Number.POSITIVE_INFINITY });
}
