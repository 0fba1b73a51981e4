import { RaftError } from "../base/errors/errors.ts";
import { advanceCommit } from "./commit.ts";
import { membersOf } from "./configurations.ts";
import { type Batch, type Configuration, packConfiguration, stampBatch } from "./entry.ts";
import type { PeerId } from "./message.ts";
import type { Progress } from "./progress.ts";
import { isQuorum } from "./quorum.ts";
import { confirmReads, knowsCommit } from "./reads.ts";
import { trackMembers } from "./replication.ts";
import { currentTerm, isLeader, isVoter, type State } from "./state.ts";

// Membership changes by one peer at a time, so that any majority of the old voters overlaps any of the new ones
// (dissertation 4.1).

/** `add` adds a learner, `promote` makes a learner a voter, and `remove` removes either permanently. */
export interface MembershipChange {
  readonly type: "add" | "promote" | "remove";
  readonly peer: PeerId;
}

/**
 * Why a membership change or a leadership transfer was refused. Nothing has changed. The first four are transient:
 * - `not-leader`: this peer does not lead.
 * - `busy`: an earlier change is not committed, the leadership is being transferred, or the leader has no commit yet.
 * - `lagging`: the peer has not caught up with the log, or does not answer.
 * - `no-quorum`: a majority of the new voters does not answer.
 * - `id-used`: the id is or was that of a member.
 * - `not-member`, `not-learner`, `not-voter`: the peer is not what the request needs it to be. For a transfer without a
 *   target, there is no other voter.
 * - `last-voter`: a cluster needs one.
 */
export type Refusal =
  | "not-leader"
  | "busy"
  | "lagging"
  | "no-quorum"
  | "id-used"
  | "not-member"
  | "not-learner"
  | "not-voter"
  | "last-voter";

/** Appends the configuration that results from a change, which takes effect at once. @returns its batch. */
export function changeMembership(state: State, change: MembershipChange, time: number, now: number): Batch | Refusal {
  const { configurations, log, options } = state;
  if (!["add", "promote", "remove"].includes(change.type) || typeof change.peer !== "string") {
    const text = `expected { type: "add", "promote" or "remove", peer: an id }, got ${JSON.stringify(change)}`;
    throw new RaftError("ERR_INVALID_OPTION", `changeMembership: ${text}`);
  }
  if (!isLeader(state)) return "not-leader";
  const { progress, leaderTransfer } = state.leadership;
  // Until it has committed an entry of its own term, the leader cannot rule out an uncommitted change of an earlier
  // leader, which could still win. The dissertation lacks this rule; Ongaro added it in 2015.
  if (!knowsCommit(state) || configurations.latestIndex > state.commitIndex) return "busy";
  // A leader whose removal has just been committed steps down only when the effects are taken.
  if (leaderTransfer !== undefined || !isVoter(state)) return "busy";
  const next = configurationAfter(configurations.latest, change);
  if (typeof next === "string") return next;
  if (change.type === "promote" && !isCaughtUp(state, progress.get(change.peer), now)) return "lagging";
  if (!isQuorum(next.voters, (voter) => voter === options.id || isResponsive(state, progress.get(voter), now)))
    return "no-quorum";
  const at = { firstIndex: log.lastIndex + 1, term: currentTerm(state), time: Math.max(time, log.lastTime) };
  const batch = stampBatch(packConfiguration(next), at);
  configurations.appended(batch);
  // Before the append, so that a new member is probed with this entry.
  trackMembers(state, now);
  log.append(batch);
  // Fewer voters may already be a majority for entries and reads that wait.
  advanceCommit(state, now);
  confirmReads(state);
  return batch;
}

/** Whether a follower answers, and could have the whole log within an election timeout (dissertation 4.2.1). */
export function isCaughtUp(state: State, progress: Progress | undefined, now: number): boolean {
  return (
    isResponsive(state, progress, now) && progress.isCaughtUp(state.log.lastIndex, now, state.backoff.timeoutMs[0])
  );
}

function isResponsive({ backoff }: State, progress: Progress | undefined, now: number): progress is Progress {
  if (progress === undefined || progress.ackedRound === 0) return false;
  return progress.lastContact > progress.diedAt && now - progress.lastContact <= backoff.timeoutMs[1];
}

function configurationAfter(before: Configuration, { type, peer }: MembershipChange): Configuration | Refusal {
  const { voters, learners = [], removed = [] } = before;
  const isMember = membersOf(before).includes(peer);
  const without = (peers: readonly PeerId[]) => peers.filter((other) => other !== peer);
  if (type === "add")
    return isMember || removed.includes(peer) ? "id-used" : { voters, learners: [...learners, peer], removed };
  if (!isMember) return "not-member";
  if (type === "promote") {
    return learners.includes(peer)
      ? { voters: [...voters, peer], learners: without(learners), removed }
      : "not-learner";
  }
  if (without(voters).length === 0) return "last-voter";
  return { voters: without(voters), learners: without(learners), removed: [...removed, peer] };
}
