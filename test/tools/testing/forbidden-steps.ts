import type { Rule } from "../../../src/tools/testing/reference/rules.ts";
import {
  callOf,
  effectsOf,
  type Moment,
  received,
  receiving,
  sending,
  showing,
  type Tampering,
  yielding,
} from "./tampering.ts";

/** The violation may be found at another step, for example where another peer receives the message. */
export const ANYWHERE = "anywhere";

/** A forbidden step, the rule that it breaks, and whether it may be found at another step. */
type Case = readonly [what: string, rule: Rule, tamper: Tampering, where?: typeof ANYWHERE];

const isReported = ({ record, at }: Moment) => record.steps[at + 1]?.call.kind === "saved";
const isFollower = ({ before, state }: Moment) => before.role === "follower" && state.role === "follower";
const staysLeader = ({ before, state }: Moment) => before.role === "leader" && state.role === "leader";
const isSameTerm = ({ before, state }: Moment) => before.currentTerm === state.currentTerm;
/** Whether the peer accepts the entries it receives here, and those that it handles together with them. */
const accepts = ({ record, at }: Moment) => {
  const next = record.steps
    .slice(at + 1)
    .map(effectsOf)
    .find((effects) => effects !== undefined);
  const replies = next?.after.map(({ message }) => message).filter(({ type }) => type === "AppendEntriesReply") ?? [];
  return replies.length > 0 && replies.every((reply) => "success" in reply && reply.success);
};

/** Steps that Raft's specification does not allow. */
export const FORBIDDEN_STEPS: readonly Case[] = [
  // ---- terms and votes
  [
    "a term that decreases",
    "monotonicTerm",
    (moment) =>
      moment.state.currentTerm > 1 && isSameTerm(moment)
        ? showing(moment.step, { currentTerm: moment.state.currentTerm - 1 })
        : undefined,
  ],
  [
    "a later term that is not adopted",
    "updateTerm",
    (moment) => {
      const reply = received(moment.step, "AppendEntriesReply");
      return staysLeader(moment) && reply !== undefined
        ? receiving(moment.step, { ...reply, term: moment.state.currentTerm + 1 })
        : undefined;
    },
  ],
  [
    "a vote for a second candidate of the term",
    "oneVote",
    (moment) => {
      const { step, before, state } = moment;
      const from = received(step, "RequestVote") && callOf(step, "step")?.from;
      return isSameTerm(moment) &&
        before.votedFor !== undefined &&
        state.votedFor === before.votedFor &&
        from !== state.votedFor
        ? showing(step, { votedFor: from })
        : undefined;
    },
  ],
  [
    "a vote for a peer that did not ask",
    "oneVote",
    ({ step, before, state }) =>
      received(step, "AppendEntries") !== undefined && state.votedFor === undefined && before.votedFor === undefined
        ? showing(step, { votedFor: "a" })
        : undefined,
  ],
  [
    "a refused vote that is reported as granted",
    "oneVote",
    ({ step, state }) =>
      state.votedFor === undefined
        ? undefined
        : sending(step, "after", "RequestVoteReply", (message) =>
            message.voteGranted || message.term !== state.currentTerm ? undefined : { ...message, voteGranted: true },
          ),
  ],
  [
    "a vote for a log that is behind",
    "upToDate",
    ({ step, before, state }) => {
      const request = received(step, "RequestVote");
      return request !== undefined && state.votedFor !== undefined && before.votedFor === undefined
        ? receiving(step, { ...request, lastLogIndex: 0, lastLogTerm: 0 })
        : undefined;
    },
  ],
  [
    "a campaign without a timer",
    "timeout",
    (moment) =>
      received(moment.step, "AppendEntries") && moment.state.role === "follower" && moment.before.role === "follower"
        ? showing(moment.step, { role: "pre-candidate" })
        : undefined,
  ],
  [
    "a candidate without a majority of pre-votes",
    "preVote",
    ({ step, state, before }) =>
      received(step, "PreVoteReply") !== undefined && state.role === "candidate" && before.role === "pre-candidate"
        ? receiving(step, {
            type: "PreVoteReply",
            term: before.currentTerm,
            proposedTerm: state.currentTerm,
            voteGranted: false,
          })
        : undefined,
  ],
  [
    "a leader without a majority of votes",
    "majorityOfVotes",
    ({ step, state, before }) =>
      received(step, "RequestVoteReply") !== undefined && state.role === "leader" && before.role === "candidate"
        ? receiving(step, { type: "RequestVoteReply", term: state.currentTerm, voteGranted: false })
        : undefined,
  ],
  [
    "a follower that becomes leader directly",
    "roles",
    (moment) =>
      isFollower(moment) && callOf(moment.step, "advance") ? showing(moment.step, { role: "leader" }) : undefined,
  ],
  [
    "a RequestVote with a longer log",
    "voteRequest",
    ({ step }) =>
      sending(step, "after", "RequestVote", (message) => ({ ...message, lastLogIndex: message.lastLogIndex + 1 })),
  ],
  [
    "a follower of a peer that has sent nothing",
    "leaderKnown",
    (moment) =>
      isFollower(moment) && received(moment.step, "AppendEntriesReply")
        ? showing(moment.step, { leader: "x" })
        : undefined,
  ],
  [
    "no no-op at the start of a term",
    "noop",
    ({ step, state, before }) =>
      state.role === "leader" && before.role !== "leader" ? showing(step, { lastIndex: before.lastIndex }) : undefined,
  ],

  // ---- the log
  [
    "a command that is appended elsewhere than at the end",
    "clientRequest",
    ({ step }) => {
      const call = callOf(step, "propose");
      const { returned } = call ?? {};
      if (call === undefined || returned === undefined) return undefined;
      return { ...step, call: { ...call, returned: { ...returned, firstIndex: returned.firstIndex - 1 } } };
    },
  ],
  [
    "a leader that truncates its log",
    "appendOnly",
    (moment) =>
      staysLeader(moment) && received(moment.step, "AppendEntriesReply")
        ? showing(moment.step, { lastIndex: moment.state.lastIndex - 1 })
        : undefined,
  ],
  [
    "a log that is truncated without a conflict",
    "conflict",
    (moment) =>
      isFollower(moment) && received(moment.step, "AppendEntries")
        ? showing(moment.step, { lastIndex: moment.state.lastIndex - 1 })
        : undefined,
  ],
  [
    "an entry that the leader does not have",
    "appendEntries",
    ({ step }) =>
      sending(step, "before", "AppendEntries", (message) => {
        const [first, ...others] = message.batches;
        if (first === undefined) return undefined;
        const digests = first.digests.map((byte) => byte ^ 1);
        return { ...message, batches: [{ ...first, digests }, ...others] };
      }),
  ],
  [
    "a leaderCommit beyond the committed entries",
    "appendEntries",
    ({ step, state }) =>
      sending(step, "before", "AppendEntries", (message) =>
        message.term === state.currentTerm ? { ...message, leaderCommit: state.commitIndex + 1 } : undefined,
      ),
  ],
  [
    "a wrong prevLogTerm",
    "appendEntries",
    ({ step }) =>
      sending(step, "before", "AppendEntries", (message) => ({ ...message, prevLogTerm: message.prevLogTerm + 1 })),
  ],
  [
    "success although the previous entry is missing",
    "consistency",
    ({ step, state }) =>
      sending(step, "after", "AppendEntriesReply", (message) =>
        message.success || message.term !== state.currentTerm ? undefined : { ...message, success: true },
      ),
  ],
  [
    "a matchIndex beyond the entries that were compared",
    "matchIndex",
    ({ step }) =>
      sending(step, "after", "AppendEntriesReply", (message) =>
        message.success ? { ...message, matchIndex: message.matchIndex + 1 } : undefined,
      ),
  ],
  [
    "a different entry with the same index and term",
    "logMatching",
    (moment) => {
      const message = received(moment.step, "AppendEntries");
      const first = message?.batches[0];
      if (message === undefined || first === undefined || !isSameTerm(moment) || !accepts(moment)) return undefined;
      if (first.firstIndex <= moment.before.commitIndex || first.lastIndex > moment.before.lastIndex) return undefined;
      if (moment.before.lastIndex !== moment.state.lastIndex) return undefined;
      return receiving(moment.step, {
        ...message,
        batches: [{ ...first, digests: first.digests.map((byte) => byte ^ 1) }, ...message.batches.slice(1)],
      });
    },
  ],

  // ---- commits
  [
    "a commitIndex that decreases",
    "monotonicCommit",
    (moment) =>
      moment.state.commitIndex > 2 && callOf(moment.step, "advance")
        ? showing(moment.step, { commitIndex: moment.state.commitIndex - 1 })
        : undefined,
  ],
  [
    "a commit of an entry that no majority has",
    "leaderCommit",
    (moment) =>
      staysLeader(moment) &&
      received(moment.step, "AppendEntriesReply") &&
      moment.state.commitIndex < moment.state.lastIndex
        ? showing(moment.step, { commitIndex: moment.state.lastIndex })
        : undefined,
  ],
  [
    "a commit by a leader that received no reply in this step",
    "leaderCommit",
    (moment) =>
      staysLeader(moment) && callOf(moment.step, "advance") && moment.state.commitIndex < moment.state.lastIndex
        ? showing(moment.step, { commitIndex: moment.state.lastIndex })
        : undefined,
  ],
  [
    "a commit beyond leaderCommit",
    "followerCommit",
    (moment) => {
      const message = received(moment.step, "AppendEntries");
      return isFollower(moment) &&
        message?.term === moment.state.currentTerm &&
        moment.state.commitIndex < moment.state.lastIndex
        ? showing(moment.step, { commitIndex: moment.state.lastIndex })
        : undefined;
    },
  ],

  // ---- the disk
  [
    "an acknowledgement before the save",
    "persistFirst",
    ({ step }) => {
      const effects = effectsOf(step);
      const ack = effects?.after.find(({ message }) => message.type === "AppendEntriesReply");
      return effects?.save === undefined || ack === undefined
        ? undefined
        : yielding(step, { before: [ack], after: [] });
    },
  ],
  [
    "a snapshot that is acknowledged before the save",
    "persistFirst",
    ({ step }) => {
      const effects = effectsOf(step);
      const ack = effects?.after.find(({ message }) => message.type === "InstallSnapshotReply" && message.installed);
      return effects?.save === undefined || ack === undefined
        ? undefined
        : yielding(step, { before: [...effects.before, ack], after: [] });
    },
  ],
  [
    "an acknowledgement without a save",
    "persistFirst",
    ({ step }) => {
      const effects = effectsOf(step);
      const ack = effects?.after.some(({ message }) => message.type === "AppendEntriesReply" && message.success);
      return ack === true && (effects?.save?.batches.length ?? 0) > 0 ? yielding(step, { save: undefined }) : undefined;
    },
  ],
  [
    "a message while the save is under way",
    "persistFirst",
    ({ step }) => (callOf(step, "saved") ? { call: { kind: "effects" } } : undefined),
  ],
  [
    "AppendEntries of a term that is not on disk",
    "leaderWrites",
    ({ step }) => sending(step, "before", "AppendEntries", (message) => ({ ...message, term: message.term + 1 })),
  ],
  [
    "a granted vote that is not saved",
    "wholeSave",
    ({ step }) => {
      const { save } = effectsOf(step) ?? {};
      return save?.hardState?.votedFor === undefined
        ? undefined
        : yielding(step, { save: { ...save, hardState: { ...save.hardState, votedFor: undefined } } });
    },
    ANYWHERE,
  ],
  [
    "an entry that is missing from the save",
    "wholeSave",
    (moment) => {
      const { step } = moment;
      const { save } = effectsOf(step) ?? {};
      return save !== undefined && save.batches.length > 1 && isReported(moment)
        ? yielding(step, { save: { ...save, batches: save.batches.slice(0, -1) } })
        : undefined;
    },
    ANYWHERE,
  ],

  // ---- messages
  [
    "a reply to a peer that did not ask",
    "replies",
    ({ step, record }) => {
      const effects = effectsOf(step);
      const reply = effects?.after.find(({ message }) => message.type === "AppendEntriesReply");
      const other = ["a", "b", "c"].find((id) => id !== reply?.to && id !== record.start.options.id);
      return reply === undefined || effects?.after.length !== 1
        ? undefined
        : yielding(step, { after: [{ ...reply, to: other ?? "" }] });
    },
  ],
  [
    "a message that no peer has sent",
    "sent",
    ({ step }) => {
      const message = received(step, "AppendEntriesReply");
      return message?.success === false
        ? receiving(step, { ...message, conflictTerm: message.conflictTerm + 7 })
        : undefined;
    },
  ],
  [
    "a violation that the peer detected itself",
    "invariant",
    (moment) =>
      callOf(moment.step, "advance") ? { ...moment.step, threw: "InvariantError: it cannot be" } : undefined,
  ],

  // ---- snapshots
  [
    "a snapshot of entries that are not committed",
    "ownSnapshot",
    ({ step, before }) => {
      const call = callOf(step, "completeSnapshot");
      return call && before.lastIndex > before.commitIndex
        ? { ...step, call: { ...call, info: { ...call.info, index: before.commitIndex + 1 } } }
        : undefined;
    },
  ],
  [
    "a compaction beyond the snapshot",
    "compaction",
    ({ step }) => {
      const { save } = effectsOf(step) ?? {};
      return save?.snapshot !== undefined && save.compactTo !== undefined
        ? yielding(step, { save: { ...save, compactTo: save.snapshot.index + 1 } })
        : undefined;
    },
  ],
  [
    "a snapshot that is installed without one of its chunks",
    "installSnapshot",
    ({ step, record, at }) => {
      const message = received(step, "InstallSnapshot");
      const installed = record.steps.slice(at + 1).find((each) => effectsOf(each)?.restore !== undefined);
      const { index } = (installed && effectsOf(installed)?.restore) ?? {};
      if (message?.chunk !== 0 || message.lastIncludedIndex !== index || (message.info?.chunks ?? 0) < 2)
        return undefined;
      const times = record.steps
        .map((each) => received(each, "InstallSnapshot"))
        .filter((other) => other?.chunk === 0 && other.lastIncludedIndex === index).length;
      return times === 1 ? receiving(step, { ...message, chunk: 99 }) : undefined;
    },
    ANYWHERE,
  ],
  [
    "a snapshot that is sent but does not exist",
    "sendSnapshot",
    ({ step, state }) =>
      sending(step, "before", "InstallSnapshot", (message) => ({
        ...message,
        lastIncludedIndex: state.commitIndex + 1,
      })),
  ],

  // ---- reads
  [
    "a read at an index before the commit at its start",
    "readIndex",
    ({ step }) => {
      const [read, ...others] = effectsOf(step)?.reads ?? [];
      return read === undefined ? undefined : yielding(step, { reads: [{ ...read, index: 0 }, ...others] });
    },
  ],
  [
    "a read that no client requested",
    "followerReads",
    ({ step }) => {
      const [read, ...others] = effectsOf(step)?.reads ?? [];
      return read === undefined ? undefined : yielding(step, { reads: [{ ...read, id: 123_456 }, ...others] });
    },
  ],
];
