import type { Succession } from "../../../cluster/directory/intents.ts";
import type { ClusterConfiguration } from "../../../cluster/monitoring/cluster-event.ts";
import type { PeerId } from "../../../raft/message.ts";

/** All that decides how a replacement continues. */
export interface Situation {
  /** At most one for each pair of a peer and a successor. */
  readonly records: readonly Succession[];
  /** The committed configuration. */
  readonly configuration: ClusterConfiguration;
  readonly isUp: (id: PeerId) => boolean;
}

/** One durable step of a replacement. */
export type Step =
  | { readonly type: "add" | "promote" | "remove"; readonly peer: PeerId }
  | { readonly type: "record"; readonly succession: Succession }
  /** The record is ambiguous, so only a call can decide. */
  | { readonly type: "report" };

/**
 * The next step of a replacement, whether a call has just begun it or a start has found it. Undefined if it is over.
 *
 * Invariant: whatever the order in which the steps of all records are taken, each voter ends with exactly one voter in
 * its place.
 */
export function nextStep(record: Succession, situation: Situation): Step | undefined {
  const { peer, successor } = record;
  const { voters, learners, removed } = situation.configuration;
  if (record.end !== undefined || removed.includes(successor)) return undefined;
  if (![...voters, ...learners].includes(successor)) return { type: "add", peer: successor };
  if (record.kind === undefined) return stepWithoutKind(record, situation.configuration);
  const awaitsVote = record.isVoter && learners.includes(successor);
  if (removed.includes(peer))
    return awaitsVote ? { type: "promote", peer: successor } : amend(record, { end: "finished" });

  // The peer may itself be a successor. Its records are forgotten with it, so it first passes them on.
  const isPassedOn = (earlier: Succession) =>
    situation.records.some(
      (it) =>
        it.peer === earlier.peer && it.successor === successor && (it.end !== "cancelled" || it.kind === undefined),
    );
  const owed = situation.records.filter((it) => it.successor === peer && isPending(it, situation.configuration));
  const inherited = owed.find((earlier) => !isPassedOn(earlier));
  if (inherited !== undefined) return amend(inherited, { successor, wasMember: record.wasMember });
  const hasVote = voters.includes(peer) || owed.some((earlier) => earlier.isVoter && removed.includes(earlier.peer));
  if (hasVote && !record.isVoter) return amend(record, { isVoter: true });

  // A running voter stays until its successor votes, so that the cluster never tolerates fewer failed peers. A dead one
  // is removed first, or the larger majority would depend on the successor, which has only just started.
  return awaitsVote && situation.isUp(peer) ? { type: "promote", peer: successor } : { type: "remove", peer };
}

/** Whether a replacement has yet to change the configuration. */
export function isPending({ peer, successor, isVoter, end }: Succession, configuration: ClusterConfiguration): boolean {
  const { voters, removed } = configuration;
  if (end !== undefined || removed.includes(successor)) return false;
  return !removed.includes(peer) || (isVoter && !voters.includes(successor));
}

/** Whether a pending replacement has taken one of its two steps, so that there may be a voter too many or too few. */
export function isHalfway({ peer, successor }: Succession, { voters, removed }: ClusterConfiguration): boolean {
  return voters.includes(successor) || removed.includes(peer);
}

/**
 * Earlier versions record neither a kind nor an end, so the app may since have chosen to keep both peers. Such a record
 * never removes a peer.
 */
function stepWithoutKind(record: Succession, configuration: ClusterConfiguration): Step | undefined {
  if (!isPending(record, configuration)) return undefined;
  const { voters, removed } = configuration;
  const cancel = amend(record, { end: "cancelled" });
  if (removed.includes(record.peer)) {
    const lacksVoter = voters.length < (record.voters ?? Number.POSITIVE_INFINITY);
    return lacksVoter ? { type: "promote", peer: record.successor } : cancel;
  }
  return voters.includes(record.successor) && voters.length <= (record.voters ?? 0) ? cancel : { type: "report" };
}

function amend(record: Succession, change: Partial<Succession>): Step {
  return { type: "record", succession: { ...record, ...change } };
}
