import { randomUUID } from "node:crypto";
import { inspect } from "node:util";
import * as v from "valibot";
import { RaftError } from "../../base/errors/errors.ts";
import { intentFields, mergeIntents, withDiscarded } from "./intents.ts";
import { checkPeerName, DEFAULT_PEERS, MAX_PEERS } from "./peer-names.ts";

/*
 * The log owns the configuration. `cluster.json` lists a superset of the members, with their stores: a peer is recorded
 * before it is added, and retired after its removal is committed. The file has format 1 until the first such change, and
 * format 2 from then on, which versions that assume fixed voters refuse.
 */
export const FORMAT = 2;

const peerSchema = v.object({
  store: v.string(),
  born: v.boolean(),
  /** The id of the directory that holds its folder. Default: the cluster's first, or only, directory. */
  directory: v.optional(v.string()),
  /** How often it was given another store. Only counted in a cluster with several directories. */
  rebuilds: v.optional(v.number()),
});
/** What `cluster.json` says about a peer; see `PeerDirectory`. */
export type PeerRecord = v.InferOutput<typeof peerSchema>;

/** The fields of an {@link Identity}, in the order in which they are written. */
export const identitySchema = v.pipe(
  v.object({
    format: v.picklist([1, FORMAT]),
    cluster: v.string(),
    peers: v.record(v.string(), peerSchema),
    /** Format 2: the voters of the first configuration. */
    initial: v.optional(v.array(v.string())),
    /** Format 2: the ids of former peers, which are never used again. */
    retired: v.optional(v.array(v.string())),
    ...intentFields,
    /** With several directories (see copies.ts): the last known path of each, by its id. */
    directories: v.optional(v.record(v.string(), v.string())),
    /** With several directories: the id of the one that holds this copy. */
    self: v.optional(v.string()),
    /** With several directories: set until all directories of a new cluster have their copies. */
    isUnfinished: v.optional(v.boolean()),
    /** In a restored cluster: the first peers of the original, which its app may still pass as the option `peers`. */
    began: v.optional(v.array(v.string())),
    /** Present only in a cluster that was restored from a backup. */
    former: v.optional(v.array(v.object({ cluster: v.string(), lastIndex: v.number() }))),
    /** Only in directories of earlier versions, in place of the boot marker; see boot-marker.ts. */
    bootId: v.optional(v.string()),
  }),
  v.check(({ format, initial }) => format === 1 || initial !== undefined),
);
/** The content of `cluster.json`: the ids of the cluster and of each peer's store. */
export type Identity = v.InferOutput<typeof identitySchema>;

/** The identity of a new cluster, none of whose stores exists yet. */
export function newIdentity(peers: readonly string[]): Identity {
  const stores = peers.map((peer) => [peer, { store: randomUUID(), born: false }] as const);
  return { format: 1, cluster: randomUUID(), peers: Object.fromEntries(stores) };
}

/** The voters of the cluster's first configuration. */
export function initialOf({ initial, peers }: Identity): string[] {
  return initial ?? Object.keys(peers);
}

/** Whether a change of the members has ever begun. */
export function hasChanged(identity: Identity): boolean {
  const { peers, retired = [], leaving = [], stayed = {} } = identity;
  const names = (ids: readonly string[]) => [...ids].sort().join();
  const removals = retired.length + leaving.length + Object.keys(stayed).length;
  return removals > 0 || names(Object.keys(peers)) !== names(initialOf(identity));
}

/** The record of a peer. Undefined if there is none. */
export function findPeer({ peers }: Identity, peer: string): PeerRecord | undefined {
  return Object.hasOwn(peers, peer) ? peers[peer] : undefined;
}

/** @throws RaftError `ERR_UNKNOWN_PEER` */
export function peerOf(identity: Identity, peer: string): PeerRecord {
  const found = findPeer(identity, peer);
  if (found !== undefined) return found;
  throw new RaftError("ERR_UNKNOWN_PEER", `${inspect(peer)} is not a peer of the cluster ${identity.cluster}`);
}

/**
 * The identity with a further peer.
 * @throws RaftError `ERR_INVALID_OPTION` if the id is not a valid name; `ERR_MEMBERSHIP` if it was used before, or if
 * there are too many peers.
 */
export function withPeer(identity: Identity, id: string, record: PeerRecord): Identity {
  checkPeerName(id);
  const { peers, retired = [] } = identity;
  // Some file systems treat "a" and "A" as the same folder.
  const used = [...Object.keys(peers), ...retired].find((other) => other.toLowerCase() === id.toLowerCase());
  if (used !== undefined) {
    throw new RaftError(
      "ERR_MEMBERSHIP",
      `the id ${inspect(id)} is taken: the cluster ${retired.includes(used) ? "had" : "has"} a peer ${inspect(used)}, ` +
        "and an id is never used again. Choose another one",
    );
  }
  if (Object.keys(peers).length >= MAX_PEERS) {
    throw new RaftError("ERR_MEMBERSHIP", `a cluster has at most ${MAX_PEERS} peers; remove one before adding ${id}`);
  }
  return { ...identity, format: FORMAT, initial: initialOf(identity), peers: { ...peers, [id]: record } };
}

/** The identity with a changed record of one peer. @throws RaftError `ERR_UNKNOWN_PEER` */
export function withRecord(identity: Identity, id: string, change: Partial<PeerRecord>): Identity {
  return { ...identity, peers: { ...identity.peers, [id]: { ...peerOf(identity, id), ...change } } };
}

/**
 * The identity after one of its peers has been retired.
 * @param keepFolder if false, a folder that is left of the peer is deleted instead of being set aside.
 */
export function withoutPeer(before: Identity, id: string, keepFolder = true): Identity {
  const identity = keepFolder ? before : withDiscarded(before, id);
  const peers = Object.fromEntries(Object.entries(identity.peers).filter(([other]) => other !== id));
  const retired = [...new Set([...(identity.retired ?? []), id])];
  return {
    ...identity,
    format: FORMAT,
    initial: initialOf(identity),
    peers,
    retired,
    ...mergeIntents([identity], retired),
  };
}

/**
 * The peers to open, given the option `peers`. Until the membership changes they are those of the option, in its order.
 * Afterwards they are the recorded ones, and the option may name these or the first ones, or be the default.
 * @throws RaftError `ERR_INVALID_OPTION` if the option names other peers.
 */
export function peersToOpen(path: string, identity: Identity, requested: readonly string[]): readonly string[] {
  const recorded = Object.keys(identity.peers);
  const sorted = (names: readonly string[]) => inspect([...names].sort());
  const isRequested = (names: readonly string[]) => sorted(names) === sorted(requested);
  const { initial, began } = identity;
  if (began !== undefined && isRequested(began)) return recorded;
  if (initial === undefined && isRequested(recorded)) return requested;
  if (initial !== undefined && [recorded, initial, DEFAULT_PEERS].some(isRequested)) return recorded;
  const first =
    initial === undefined || sorted(initial) === sorted(recorded) ? "" : ` or ${sorted(initial)}, as it began,`;
  const change =
    identity.former === undefined
      ? "To change them, add or remove peers while it runs, or restore a backup or the archive with `flotilla restore --peers`"
      : "To get others, restore into an empty directory again, with `flotilla restore --peers` or the option peers of restore()";
  throw new RaftError(
    "ERR_INVALID_OPTION",
    `peers: expected ${sorted(recorded)}, as ${path} has,${first} got ${sorted(requested)}. Pass the expected ones. ${change}`,
  );
}

/** A text for comparing identities, with the fields in a fixed order. */
export function textOf(identity: Identity): string {
  return JSON.stringify(v.parse(identitySchema, identity));
}
