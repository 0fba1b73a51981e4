import { randomUUID } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import * as v from "valibot";
import { RaftError } from "../../base/errors.ts";
import { codeOf } from "../../storage/files/sync.ts";
import { checkPeerName, DEFAULT_PEERS, MAX_PEERS } from "../shared/peer-names.ts";
import { writeBesideStore } from "./beside-store.ts";
import { checkedText, isIntact } from "./checked-json.ts";
import { keepSynced, replaceSynced } from "./durable-files.ts";
import { intentFields, mergeIntents } from "./intents.ts";

/*
 * The log owns the configuration. `cluster.json` lists a superset of the members, with their stores: a peer is recorded
 * before it is added, and retired after its removal is committed. The file has format 1 until the first such change, and
 * format 2 from then on, which versions that assume fixed voters refuse.
 */
const FORMAT = 2;
export const IDENTITY_FILE = "cluster.json";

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

const identitySchema = v.pipe(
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

/** @throws RaftError `ERR_UNKNOWN_PEER`, whose message names the directory `path`. */
export function peerOf(path: string, identity: Identity, peer: string): PeerRecord {
  const found = findPeer(identity, peer);
  if (found === undefined) throw new RaftError("ERR_UNKNOWN_PEER", `${inspect(peer)} is not a peer of ${path}`);
  return found;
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

/** The identity after one of its peers has been retired. */
export function withoutPeer(identity: Identity, id: string): Identity {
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
export function peersToOpen(path: string, identity: Identity, given: readonly string[]): readonly string[] {
  const recorded = Object.keys(identity.peers);
  const sorted = (names: readonly string[]) => inspect([...names].sort());
  const isGiven = (names: readonly string[]) => sorted(names) === sorted(given);
  const { initial, began } = identity;
  if (began !== undefined && isGiven(began)) return recorded;
  if (initial === undefined && isGiven(recorded)) return given;
  if (initial !== undefined && [recorded, initial, DEFAULT_PEERS].some(isGiven)) return recorded;
  const first =
    initial === undefined || sorted(initial) === sorted(recorded) ? "" : ` or ${sorted(initial)}, as it began,`;
  throw new RaftError(
    "ERR_INVALID_OPTION",
    `peers: expected ${sorted(recorded)}, as ${path} has,${first} got ${sorted(given)}`,
  );
}

/** Like {@link findIdentity}. @throws RaftError `ERR_STORAGE_LOST` if there is no `cluster.json`. */
export function readIdentity(path: string): Identity {
  const identity = findIdentity(path);
  if (identity === undefined) throw new RaftError("ERR_STORAGE_LOST", `${join(path, IDENTITY_FILE)} is missing`);
  return identity;
}

/*
 * The file has a checksum and a revision, which counts its writes, and each store's folder has a spare copy of it. A
 * file that is missing, damaged or older than a spare is read from the spare, and replaced by the next write. Earlier
 * versions write neither field and leave the spares alone, so a file without a checksum is always the latest.
 */
export const SPARE_FILE = "cluster.spare";

/** The content of one file. */
interface Revision {
  readonly identity: Identity;
  /** Undefined in a file of an earlier version. */
  readonly revision: number | undefined;
}

/**
 * Reads the `cluster.json` of a directory, or its latest spare. Undefined if there is neither.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if it is damaged and no spare can replace it, `ERR_STORAGE_LOST` if a later
 * version of flotilla wrote it in another format.
 */
export function findIdentity(path: string): Identity | undefined {
  const { own, spare } = readRevisions(path);
  if (spare !== undefined && isSuperseded(own, spare)) return spare.identity;
  if (own instanceof RaftError) throw own;
  return own?.identity;
}

/** What is wrong with a `cluster.json` that {@link findIdentity} reads from a spare. Undefined if it does not. */
export function describeSpareUse(path: string): string | undefined {
  const { own, spare } = readRevisions(path);
  if (spare === undefined || !isSuperseded(own, spare)) return undefined;
  const what = own === undefined ? "missing" : own instanceof RaftError ? "damaged" : "an older version";
  return `${join(path, IDENTITY_FILE)} is ${what}; the next start restores it from the copy beside a store`;
}

/**
 * Replaces `cluster.json` atomically and durably, and then its spares. Files that have this content already are not
 * modified, since file watchers would restart the app. The caller has locked the directory.
 * @param confirm see {@link replaceSynced}.
 */
export function writeIdentity(path: string, identity: Identity, confirm?: () => void): void {
  const { own, spare } = readRevisions(path);
  const sound = own instanceof RaftError ? undefined : own;
  const latest = Math.max(sound?.revision ?? 0, spare?.revision ?? 0);
  const isSame = sound?.revision === latest && textOf(sound.identity) === textOf(identity);
  const text = checkedText({ ...v.parse(identitySchema, identity), revision: isSame ? latest : latest + 1 });
  if (isSame) keepSynced(join(path, IDENTITY_FILE));
  else replaceSynced(join(path, IDENTITY_FILE), text, confirm);
  for (const folder of Object.keys(identity.peers).map((peer) => join(path, peer))) {
    if (readSpareText(folder) !== text) writeBesideStore(folder, SPARE_FILE, text);
  }
}

/** A text for comparing identities, with the fields in a fixed order. */
export function textOf(identity: Identity): string {
  return JSON.stringify(v.parse(identitySchema, identity));
}

function isSuperseded(own: Revision | RaftError | undefined, spare: Revision): boolean {
  if (own === undefined || own instanceof RaftError) return true;
  return own.revision !== undefined && own.revision < (spare.revision ?? 0);
}

/** The directory's own file, or its damage; and the latest spare that belongs to this directory. */
function readRevisions(path: string): { own: Revision | RaftError | undefined; spare: Revision | undefined } {
  const own = readOwn(join(path, IDENTITY_FILE));
  const spares = readSpares(path);
  const originOf = ({ identity }: Revision) => `${identity.cluster} ${identity.self ?? identity.cluster}`;
  // A store may have been put here from elsewhere. Without the file, it is not known which one.
  const origins = new Set((own === undefined || own instanceof RaftError ? spares : [own]).map(originOf));
  const usable = origins.size === 1 ? spares.filter((spare) => origins.has(originOf(spare))) : [];
  return { own, spare: usable.sort((one, other) => (one.revision ?? 0) - (other.revision ?? 0)).at(-1) };
}

function readOwn(file: string): Revision | RaftError | undefined {
  try {
    return parseRevision(file, readFileSync(file, "utf8"));
  } catch (error) {
    if (codeOf(error) === "ENOENT") return undefined;
    if (error instanceof RaftError && error.code === "ERR_STORAGE_CORRUPT") return error;
    throw error;
  }
}

function readSpares(path: string): Revision[] {
  return (existsSync(path) ? readdirSync(path) : []).flatMap((name) => {
    try {
      const spare = parseRevision(name, readSpareText(join(path, name)) ?? "");
      return spare.revision !== undefined && findPeer(spare.identity, name) !== undefined ? [spare] : [];
    } catch {
      return [];
    }
  });
}

function readSpareText(folder: string): string | undefined {
  try {
    return readFileSync(join(folder, SPARE_FILE), "utf8");
  } catch {
    return undefined;
  }
}

function parseRevision(file: string, text: string): Revision {
  const damaged = (why: string, cause?: unknown) =>
    new RaftError("ERR_STORAGE_CORRUPT", `${file} ${why}. Put back a copy of it, or restore a backup`, { cause });
  try {
    const content = JSON.parse(text) as { format?: unknown; checksum?: unknown; revision?: number };
    refuseNewerFormat(file, content);
    const identity = v.parse(identitySchema, content);
    if (isIntact(content)) return { identity, revision: content.revision };
    if ("checksum" in content || "revision" in content) throw damaged("fails its checksum");
    if (!isConsistent(identity)) throw damaged("contradicts itself");
    return { identity, revision: undefined };
  } catch (cause) {
    throw cause instanceof RaftError ? cause : damaged(`cannot be parsed: ${inspect(text.slice(0, 100))}`, cause);
  }
}

/** Whether the names and ids that occur twice in a file agree. This is the only check of one without a checksum. */
function isConsistent(identity: Identity): boolean {
  const { initial = [], retired = [], peers, directories = {}, self } = identity;
  const isRecorded = (peer: string) => Object.hasOwn(peers, peer) || retired.includes(peer);
  return initial.every(isRecorded) && (self === undefined || Object.hasOwn(directories, self));
}

function refuseNewerFormat(file: string, content: { format?: unknown }): void {
  const { format } = content;
  if (typeof format !== "number" || format <= FORMAT) return;
  // The checksum shows that this one digit is damaged.
  if (format < 10 && [1, FORMAT].some((known) => isIntact({ ...content, format: known }))) return;
  throw new RaftError(
    "ERR_STORAGE_LOST",
    `${file} is of format ${format}, written by a newer flotilla; this one reads up to ${FORMAT}`,
  );
}
