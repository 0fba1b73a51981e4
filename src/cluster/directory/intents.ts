import * as v from "valibot";
import type { Configuration } from "../../raft/entry.ts";
import { isReplacement } from "./replacement-names.ts";

// What `cluster.json` records about changes of the members beyond their results, so that one that was interrupted can be
// judged and finished. Like everything else in that file, it can be merged from its copies in any order.

const successionSchema = v.object({
  /** The peer that is replaced. */
  peer: v.string(),
  successor: v.string(),
  /** Whether the peer was a voter, so that the successor becomes one. */
  isVoter: v.boolean(),
  /** How many voters there were. Only a record without a kind is judged by it. */
  voters: v.optional(v.number()),
  // Earlier versions ignore the remaining fields, and drop them when they change the file.
  /** What has begun it. The old peer's folder is kept after a repair, and otherwise deleted. */
  kind: v.optional(v.picklist(["replace", "repair", "purge"])),
  /** Set if the successor was a learner before, so that it stays if the replacement fails. */
  wasMember: v.optional(v.boolean()),
  /** Set once it is over. After `cancelled`, both peers are members in their own right. */
  end: v.optional(v.picklist(["finished", "cancelled"])),
  /** How often the record of these two peers was superseded. Of two copies, that with the higher count is valid. */
  revision: v.optional(v.number()),
});
/** A replacement that has begun. It is remembered for as long as the successor is recorded. */
export type Succession = v.InferOutput<typeof successionSchema>;

/** The fields of `cluster.json` that this file maintains. All belong to format 2. */
export const intentFields = {
  /** The peers whose removal may be in a log. */
  leaving: v.optional(v.array(v.string())),
  /** How often the removal of a peer was cancelled. A copy with a lower count says nothing about its `leaving`. */
  stayed: v.optional(v.record(v.string(), v.number())),
  successions: v.optional(v.array(successionSchema)),
  /** The retired peers whose folders are deleted, rather than kept, wherever they are still found. */
  discarded: v.optional(v.array(v.string())),
};
type Intents = v.InferOutput<v.ObjectSchema<typeof intentFields, undefined>>;

/** What this file needs of an `Identity`. */
interface Recorded extends Intents {
  readonly format: number;
  readonly peers: Readonly<Record<string, unknown>>;
  readonly initial?: string[] | undefined;
}

/** The peer that a new one replaces. */
export type Predecessor = Omit<Succession, "successor">;

/** A step of a change that must be durable before the change continues. */
export type Intent =
  /** The removal of the peer is about to be proposed. */
  | { readonly type: "leave"; readonly peer: string }
  /** A leader has confirmed that these peers are members, and that no other configuration can be committed. */
  | { readonly type: "stay"; readonly peers: readonly string[] }
  /** A replacement begins, or its record changes. */
  | ({ readonly type: "succeed" } & Succession);

/** The identity after an intent. It is the same object if nothing has changed. */
export function withIntent<Identity extends Recorded>(identity: Identity, intent: Intent): Identity {
  const { peers, leaving = [], successions = [] } = identity;
  const changed = (intents: Intents): Identity => ({
    ...identity,
    format: Math.max(identity.format, 2),
    initial: identity.initial ?? Object.keys(peers),
    ...intents,
  });
  switch (intent.type) {
    case "leave":
      return Object.hasOwn(peers, intent.peer) ? changed({ leaving: distinct([...leaving, intent.peer]) }) : identity;
    case "stay": {
      const staying = leaving.filter((id) => intent.peers.includes(id));
      if (staying.length === 0) return identity;
      const counts = Object.fromEntries(staying.map((id) => [id, staysOf(identity, id) + 1]));
      return changed({
        leaving: leaving.filter((id) => !staying.includes(id)),
        stayed: { ...identity.stayed, ...counts },
      });
    }
    case "succeed": {
      const earlier = latestOf(successions).find((other) => isSamePair(other, intent));
      const record = v.parse(successionSchema, { ...intent, revision: earlier && (earlier.revision ?? 0) + 1 });
      return changed({ successions: latestOf([...successions, record]) });
    }
  }
}

/** Whether two records are of the same peer and the same successor. */
export function isSamePair(one: Succession, other: Succession): boolean {
  return one.peer === other.peer && one.successor === other.successor;
}

/**
 * The valid record of each replacement. One of an earlier version gets a kind if its peer is leaving, since that proves
 * that the removal is still wanted.
 */
export function successionsOf({ successions = [], leaving = [] }: Intents): Succession[] {
  return latestOf(successions).map((record, _, all) => {
    const isOnly = all.every((other) => other === record || other.peer !== record.peer);
    if (record.kind !== undefined || !isOnly || !leaving.includes(record.peer)) return record;
    return { ...record, kind: isReplacement(record.successor) ? "repair" : "replace" };
  });
}

/**
 * Notes that the folder of a peer that is about to be retired is to be deleted wherever it is found, if the peer is a
 * successor that never took over. Any other folder that is found may be part of an older copy of the cluster.
 */
export function withDiscarded<Identity extends Recorded>(identity: Identity, id: string): Identity {
  const { peers, successions = [], discarded = [] } = identity;
  const hasFailed = successions.some(
    ({ peer, successor, end }) => successor === id && end === undefined && Object.hasOwn(peers, peer),
  );
  return hasFailed ? { ...identity, discarded: distinct([...discarded, id]) } : identity;
}

/**
 * The voters of a configuration, with one for each replacement in progress. A running peer votes together with its successor
 * for a moment, and a dead one is removed before its successor votes.
 */
export function settledVoters(
  { voters, learners = [], removed = [] }: Configuration,
  { successions = [], discarded = [] }: Intents,
): readonly string[] {
  // A successor that has failed since is remembered only as discarded.
  let settled = voters.filter((id, at) => at === 0 || !discarded.includes(id));
  for (const { peer, successor, isVoter, voters: count, kind, end } of successions.toReversed()) {
    if (!isVoter || end === "cancelled") continue;
    // A record without a kind has no end. With any other number of voters, the cluster has been resized since.
    const isValid = kind !== undefined || settled.length - 1 === count;
    if (isValid && settled.includes(peer)) settled = settled.filter((id) => id !== successor);
    else if (settled.length + 1 === count && removed.includes(peer) && learners.includes(successor))
      settled = distinct([...settled, successor]);
  }
  return settled;
}

/** Merges the intents of all copies, and drops those that the `retired` peers make obsolete. */
export function mergeIntents(copies: readonly Intents[], retired: readonly string[] = []): Intents {
  const isRecorded = (id: string) => !retired.includes(id);
  const stays = (id: string) => Math.max(...copies.map((copy) => staysOf(copy, id)));
  const all = <Item>(itemsOf: (copy: Intents) => Item[] | undefined) => {
    const lists = copies.map(itemsOf);
    return lists.some((list) => list !== undefined) ? distinct(lists.flatMap((list) => list ?? [])) : undefined;
  };
  const stayers = all(({ stayed }) => stayed && Object.keys(stayed))?.filter(isRecorded);
  const records = all(({ successions }) => successions?.filter(({ successor }) => isRecorded(successor)));
  return {
    leaving: all((copy) => copy.leaving?.filter((id) => isRecorded(id) && staysOf(copy, id) === stays(id))),
    stayed: stayers && Object.fromEntries(stayers.map((id) => [id, stays(id)])),
    successions: records && latestOf(records),
    discarded: all(({ discarded }) => discarded),
  };
}

/**
 * The latest record of each pair of peers, whatever their order. At the same revision, one that has lost its kind is later:
 * an earlier version has changed the members since.
 */
function latestOf(records: readonly Succession[]): Succession[] {
  const compare = (one: Succession, other: Succession) =>
    (one.revision ?? 0) - (other.revision ?? 0) ||
    Number(one.kind === undefined) - Number(other.kind === undefined) ||
    (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1);
  const sorted = records.toSorted(compare);
  return distinct(records.map((record) => sorted.findLast((other) => isSamePair(other, record)) ?? record));
}

function staysOf({ stayed = {} }: Intents, id: string): number {
  return Object.hasOwn(stayed, id) ? (stayed[id] as number) : 0;
}

function distinct<Item>(items: readonly Item[]): Item[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
}
