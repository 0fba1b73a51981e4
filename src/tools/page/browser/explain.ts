import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import { ordinal } from "../../../base/quantities.ts";
import type { TracedMessage, TraceStep } from "../../../cluster/monitoring/trace.ts";
import type { Moment, PlainEvent } from "../frame.ts";
import { answersCurrentTerm, isRefusal } from "../refusal.ts";
import { type Ballot, whyNoVote } from "./votes.ts";

/** A description of a moment, and the reason for it. */
export interface Explanation {
  readonly text: string;
  /** The reason, as a sentence. */
  readonly why: string;
  /**
   * The source of the rule: a section or figure of the Raft paper, "thesis" with a section of Ongaro's dissertation, or
   * "flotilla" for what is in neither. Empty for notes.
   */
  readonly rule: string;
}

/** The context needed to explain a moment. */
export interface Background {
  /** The peer as it was before the moment. */
  readonly peer: PeerStatus;
  /** The last message that the peer received. */
  readonly received: { readonly from: string; readonly message: TracedMessage } | undefined;
  /** If the moment sends or receives the refusal of a vote: what led to it. */
  readonly ballot?: Ballot | undefined;
  /** The size of a majority. */
  readonly majority: number;
}

/** Explains a moment for a reader who has the Raft paper at hand. */
export function explain(moment: Moment, background: Background): Explanation {
  return "step" in moment ? ofStep(moment.peer, moment.step, background) : ofEvent(moment.event);
}

function ofStep(id: string, step: TraceStep, background: Background): Explanation {
  const { peer, majority } = background;
  switch (step.kind) {
    case "start": {
      const log = step.lastIndex === 0 ? "an empty log" : `a log up to entry ${step.lastIndex}`;
      return {
        text: `starts in term ${step.currentTerm} with ${log}`,
        why: "Its term, vote and log are persistent, so a restart loses none of them.",
        rule: "Figure 2",
      };
    }
    case "role":
      return ofRole(id, step, background);
    case "vote":
      return ofVote(id, step.votedFor, step.currentTerm, background);
    case "follow":
      return {
        text: `follows ${step.leader} in term ${step.currentTerm}`,
        why: `${step.leader} sent it entries or a heartbeat, which only the elected leader of a term does.`,
        rule: "§5.2",
      };
    case "peer-died":
      return {
        text: `is notified that ${step.peer} is down`,
        why: "All peers are threads of one process, so a crash is detected at once. If the leader crashed, the election starts without waiting for the timeout.",
        rule: "flotilla",
      };
    case "propose":
      return {
        text: `accepts ${entries(step.firstIndex, step.lastIndex)} from clients`,
        why: "Only the leader accepts commands. It appends each one to its log and replicates it to the followers.",
        rule: "§5.3",
      };
    case "append":
      return {
        text: `writes ${entries(step.firstIndex, step.lastIndex)} to its disk`,
        why: "An entry counts towards a majority only once it is on disk, so a peer writes before it replies.",
        rule: "Figure 2",
      };
    case "truncate":
      return {
        text: `truncates its log from entry ${step.from}`,
        why: "These entries conflict with the leader's log. They were never committed, so they were never acknowledged to a client.",
        rule: "§5.3",
      };
    case "saved":
      return {
        text: "finishes writing to disk",
        why: "Now it may reply: its term, vote and entries survive a crash.",
        rule: "Figure 2",
      };
    case "commit":
      return peer.role === "leader"
        ? {
            text: `commits up to entry ${step.commitIndex}`,
            why: `${majority} peers, a majority, have the entry on disk, and it is from the leader's current term ${peer.currentTerm}.`,
            rule: "§5.3, §5.4.2",
          }
        : {
            text: `advances its commit index to ${step.commitIndex}`,
            why: "The leader's messages carry its commit index, and this peer's log matches the leader's up to that entry.",
            rule: "§5.3",
          };
    case "apply":
      return {
        text: `applies ${entries(step.firstIndex, step.lastIndex)}`,
        why: "Committed entries are applied to the state machine in order and exactly once, so all peers reach the same state.",
        rule: "§5.3",
      };
    case "snapshot":
      return step.installed
        ? {
            text: `installs the leader's snapshot at entry ${step.index}`,
            why: "The leader no longer has the entries that this peer lacks, so it sent its state instead.",
            rule: "§7",
          }
        : {
            text: `takes a snapshot at entry ${step.index}`,
            why: "The snapshot replaces the log up to that entry, so the log can be compacted.",
            rule: "§7",
          };
    case "send":
      return ofMessage((what) => `sends ${what} to ${step.to}`, step.message, background, true);
    case "receive": {
      const { type, term } = step.message;
      const usual = ofMessage((what) => `receives ${what} from ${step.from}`, step.message, background, false);
      if (term >= peer.currentTerm || type.startsWith("PreVote")) return usual;
      const fate = type.endsWith("Reply") || type === "TimeoutNow" ? "ignores" : "rejects";
      const why = `The message is from term ${term}, but this peer is in term ${peer.currentTerm}, so it ${fate} it.`;
      return { text: usual.text, why, rule: "§5.1" };
    }
  }
}

function ofRole(
  id: string,
  { role, currentTerm }: Extract<TraceStep, { kind: "role" }>,
  { peer, received, majority }: Background,
): Explanation {
  switch (role) {
    case "pre-candidate":
      return {
        text: "starts a pre-vote",
        why: "It has lost contact with the leader. It checks that it could win before it starts a new term, so that a partitioned peer cannot disrupt the cluster.",
        rule: "§5.2, thesis 9.6",
      };
    case "candidate":
      if (received?.message.type === "TimeoutNow") {
        return {
          text: `campaigns in term ${currentTerm}`,
          why: `${received.from} is handing over to it, so it waits for no timeout and skips the pre-vote.`,
          rule: "thesis 3.10",
        };
      }
      return {
        text: `campaigns in term ${currentTerm}`,
        why: `A majority, ${majority} including itself, would vote for it. So it starts a new term and requests votes.`,
        rule: "§5.2",
      };
    case "leader":
      return {
        text: `becomes leader in term ${currentTerm}`,
        why: `It has the votes of a majority, ${majority} including its own. Each peer votes once per term, so no other candidate can also have a majority.`,
        rule: "§5.2",
      };
    case "follower":
      if (currentTerm > peer.currentTerm) {
        const source = received === undefined ? "a message" : `a message from ${received.from}`;
        return {
          text: `becomes a follower in term ${currentTerm}`,
          why: `It saw this term in ${source}. A peer that sees a higher term than its own adopts it and becomes a follower.`,
          rule: "§5.1",
        };
      }
      return peer.role === "leader"
        ? {
            text: "steps down",
            why: "It has not heard from a majority for an election timeout, so another leader may already exist.",
            rule: "thesis 6.2",
          }
        : {
            text: `${id === peer.id ? "abandons" : "abandoned"} its campaign`,
            why: "Another peer has won this term, or may still win it.",
            rule: "§5.2",
          };
  }
}

function ofVote(id: string, votedFor: string, term: number, { peer, received }: Background): Explanation {
  if (votedFor === id) {
    return { text: `votes for itself in term ${term}`, why: "Every candidate does.", rule: "§5.2" };
  }
  const text = `votes for ${votedFor} in term ${term}`;
  const message = received?.message;
  const logs =
    message?.type === "RequestVote"
      ? `: it ends with entry ${message.lastLogIndex} of term ${message.lastLogTerm}, and this peer's with entry ${peer.lastIndex}`
      : "";
  return {
    text,
    why: `It had not voted in this term, and ${votedFor}'s log is at least as up to date as its own${logs}.`,
    rule: "§5.4.1",
  };
}

/** @param isSent whether the peer sent the message, rather than received it. */
function ofMessage(
  phrase: (what: string) => string,
  message: TracedMessage,
  { peer, ballot }: Background,
  isSent: boolean,
): Explanation {
  const { term } = message;
  if (isRefusal(message)) {
    const [why, rule] = whyRefused(message, ballot);
    return { text: phrase(`${message.type} (rejected) in term ${term}`), why, rule };
  }
  switch (message.type) {
    case "PreVote":
      return {
        text: phrase(`PreVote for term ${term}`),
        why: "PreVote asks whether the sender would get a vote. It changes no peer's term or vote.",
        rule: "thesis 9.6",
      };
    case "PreVoteReply":
      return {
        text: phrase("PreVoteReply (granted)"),
        why: "The voter has no contact with a leader either.",
        rule: "thesis 9.6",
      };
    case "RequestVote":
      return {
        text: phrase(`RequestVote for term ${term}`),
        why: `The request says where the candidate's log ends: at entry ${message.lastLogIndex} of term ${message.lastLogTerm}.`,
        rule: "§5.2",
      };
    case "TimeoutNow":
      return {
        text: phrase("TimeoutNow"),
        why: "The leader hands over to a follower that has its whole log. That one campaigns at once.",
        rule: "thesis 3.10",
      };
    case "RequestVoteReply":
      return {
        text: phrase(`RequestVoteReply (granted) for term ${term}`),
        why: "The vote is on disk before it is sent.",
        rule: "§5.2",
      };
    case "AppendEntries": {
      const { prevLogIndex, prevLogTerm, lastIndex, leaderCommit } = message;
      if (lastIndex === prevLogIndex) {
        return {
          text: phrase(`a heartbeat (commit index ${leaderCommit})`),
          why: "As long as followers hear from their leader, none of them campaigns.",
          rule: "§5.2",
        };
      }
      return {
        text: phrase(`AppendEntries (${entries(prevLogIndex + 1, lastIndex)})`),
        why: isSent
          ? "The leader sends each entry to all followers, in parallel with writing it to its own disk."
          : `The follower accepts them if its log has entry ${prevLogIndex} of term ${prevLogTerm}, which implies that all earlier entries match too.`,
        rule: isSent ? "§5.3, thesis 10.2.1" : "§5.3",
      };
    }
    case "AppendEntriesReply":
      return message.success
        ? {
            text: phrase(`AppendEntriesReply (log matches up to entry ${message.matchIndex})`),
            why: "The entries are on the follower's disk. The leader counts how many peers have stored them.",
            rule: "§5.3",
          }
        : {
            text: phrase("AppendEntriesReply (unrequested)"),
            why: "It answers no request. The follower wakes the leader, or tells it that clients wait for entries.",
            rule: "flotilla",
          };
    case "InstallSnapshot":
      return {
        text: phrase(
          `InstallSnapshot (chunk ${message.chunk + 1} of the snapshot at entry ${message.lastIncludedIndex})`,
        ),
        why: "The leader has compacted the entries that this follower lacks.",
        rule: "§7",
      };
    case "InstallSnapshotReply":
      return {
        text: phrase(`InstallSnapshotReply (${message.installed ? "installed" : "ready for the next chunk"})`),
        why: "The leader resends lost chunks.",
        rule: "§7",
      };
    case "ReadIndex":
      return {
        text: phrase("ReadIndex"),
        why: `${peer.leader ?? "The leader"} replies with the index that a read must wait for, once a majority has confirmed that it is still the leader.`,
        rule: "§8, thesis 6.4",
      };
    case "ReadIndexReply":
      return {
        text: phrase(`ReadIndexReply (read at entry ${message.index})`),
        why: "The peer applies its log up to that index before it reads, so the read sees every write that was acknowledged earlier.",
        rule: "§8, thesis 6.4",
      };
  }
}

function whyRefused(message: TracedMessage, ballot: Ballot | undefined): [why: string, rule: string] {
  if (ballot !== undefined) return whyNoVote(ballot);
  if (message.type === "AppendEntriesReply" && answersCurrentTerm(message)) {
    const { prevLogIndex, conflictIndex, conflictTerm } = message;
    const has = conflictTerm < 0 ? `ends at entry ${conflictIndex - 1}` : `has an entry of term ${conflictTerm} there`;
    return [
      `The logs differ at entry ${prevLogIndex}: the follower's ${has}. The leader retries further back.`,
      "§5.3",
    ];
  }
  const stale = `The request is from an earlier term than ${message.term}`;
  if ("voteGranted" in message) return [`${stale}, or the voter has voted, has a leader, or has a newer log.`, "§5.2"];
  if (message.type === "ReadIndexReply") return [`${stale}, or its receiver is not the leader.`, "§8"];
  return [`${stale}. A leader that learns of a later term steps down.`, "§5.1"];
}

const MEMBERSHIP = {
  added: {
    text: "is added as a learner",
    why: "A learner receives the log, but counts for no majority. So commands do not wait while it catches up.",
    rule: "thesis 4.2.1",
  },
  promoted: {
    text: "is promoted to a voter",
    why: "It has caught up. Voters change one at a time, so every old majority overlaps every new one.",
    rule: "thesis 4.1",
  },
  removed: {
    text: "is removed",
    why: "The configuration without it is committed, so it can be stopped. Its id is never used again.",
    rule: "thesis 4.1",
  },
} satisfies Record<string, Explanation>;

function ofEvent(event: PlainEvent): Explanation {
  const error = typeof event["error"] === "string" ? event["error"] : "unknown reason";
  const rule = "flotilla";
  switch (event.type) {
    case "up":
      return { text: `is up, for the ${ordinal(Number(event["incarnation"]))} time`, why: "Its store is open.", rule };
    case "verify":
      return {
        text: `has verified ${Math.round(Number(event["fraction"]) * 100)} % of its store`,
        why: "An existing store is verified before it is used.",
        rule,
      };
    case "leader":
      return {
        text: `is the leader of term ${event["term"]}`,
        why: "The app's thread has been notified, and now sends all commands to this peer.",
        rule: "§8",
      };
    case "crash":
      return event["requested"] === true
        ? {
            text: "is killed",
            why: "crash() was called. Everything that the peer had acknowledged is on its disk.",
            rule,
          }
        : { text: `crashes: ${error}`, why: "Its thread exited unexpectedly.", rule };
    case "restart":
      return {
        text: `will restart in ${event["delayMs"]} ms`,
        why: "The supervisor restarts crashed peers, with backoff.",
        rule,
      };
    case "scrub":
      return {
        text: `is scrubbed: its ${event["check"]} is ${event["outcome"]}`,
        why: "Stores are checked against their checksums, and states are compared at one log index.",
        rule,
      };
    case "membership":
      return MEMBERSHIP[event["change"] as keyof typeof MEMBERSHIP];
    case "repair":
      return { ...ofRepair(event, error), rule };
    case "transfer":
      return {
        text: `has transferred the leadership to ${event["to"]}`,
        why: "It held back new commands, brought that peer's log up to date, and told it to campaign at once.",
        rule: "thesis 3.10",
      };
    case "directory-absent":
      return { text: "has lost its directory", why: "It restarts when the directory is back.", rule };
    case "disk-full":
      return { text: "is out of disk space", why: "It restarts when space is available.", rule };
    case "given-up":
      return { text: `is marked as failed: ${error}`, why: "It is no longer restarted automatically.", rule };
    case "wedged":
      return { text: "hangs in native code", why: "Its thread cannot be terminated safely.", rule };
    case "down":
      return { text: "is stopped", why: "stop() was called. It stays down until start().", rule };
    case "paused":
      return { text: "is paused", why: "Its thread is suspended, and messages to it are queued.", rule };
    case "resumed":
      return { text: "resumes", why: "It processes the queued messages.", rule };
    case "reach": {
      const peers = event["peers"] as readonly string[];
      const reached = peers.length === 0 ? "no other peer" : peers.join(", ");
      return { text: `can reach ${reached}`, why: "The injected network faults have changed.", rule };
    }
    case "snapshot":
      return {
        text: `has a snapshot at entry ${event["index"]}, ${event["bytes"]} bytes`,
        why:
          event["installed"] === true ? "It came from the leader." : "The log up to that entry can now be compacted.",
        rule: "§7",
      };
    case "snapshot-failed":
      return {
        text: `could not take a snapshot: ${error}`,
        why: "The previous snapshot is kept, and the log keeps growing.",
        rule,
      };
    case "results-differ":
      return {
        text: `has other results than ${event["other"]}`,
        why: "The same commands must give the same results on every peer.",
        rule,
      };
    case "hang":
      return {
        text: String(event["text"]),
        why: "While a peer hangs, it does nothing, and messages to it are queued.",
        rule: "",
      };
    case "note":
      return { text: String(event["text"]), why: "The test did this to the cluster.", rule: "" };
    case "broken":
      return {
        text: String(event["text"]),
        why: "This must never happen. The preceding steps show what led to it.",
        rule: "",
      };
  }
}

function ofRepair(event: PlainEvent, error: string): Omit<Explanation, "rule"> {
  if (event["stage"] === "failed") return { text: `could not be replaced: ${error}`, why: "The repair is retried." };
  if (event["stage"] === "done") {
    const kept = event["kept"] === undefined ? "" : ` The damaged folder is kept at ${event["kept"]}.`;
    return {
      text: `is replaced by ${event["replacement"]}`,
      why: `The leader has filled the new peer's store.${kept}`,
    };
  }
  return {
    text: "is being replaced",
    why: "Its store is lost or damaged. It may have forgotten votes and entries, so a peer with a new id takes its place.",
  };
}

function entries(first: number, last: number): string {
  return first === last ? `entry ${first}` : `entries ${first} to ${last}`;
}
