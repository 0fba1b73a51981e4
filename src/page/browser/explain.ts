import type { TracedMessage, TraceStep } from "../../actors/shared/protocol.ts";
import type { PeerStatus } from "../../actors/shared/status-table.ts";
import type { Moment, PlainEvent } from "../frame.ts";

/** What a moment is in words, and why it came to be. */
export interface Explanation {
  readonly text: string;
  /** The reason, as a sentence. */
  readonly why: string;
  /**
   * Where the rule is: a section or figure of the Raft paper, "thesis" with a section of Ongaro's dissertation, or "flotilla"
   * for what neither has. Empty for remarks.
   */
  readonly rule: string;
}

/** What is known when a moment is explained. */
export interface Background {
  /** The peer as it was before the moment. */
  readonly peer: PeerStatus;
  /** The message that the peer had received last. */
  readonly received: { readonly from: string; readonly message: TracedMessage } | undefined;
  /** How many peers are a majority. */
  readonly majority: number;
}

/** Explains a moment to somebody who has the paper beside the page. */
export function explain(moment: Moment, background: Background): Explanation {
  return "step" in moment ? ofStep(moment.peer, moment.step, background) : ofEvent(moment.event);
}

function ofStep(id: string, step: TraceStep, background: Background): Explanation {
  const { peer, received, majority } = background;
  switch (step.kind) {
    case "start": {
      const log = step.lastIndex === 0 ? "an empty log" : `a log up to entry ${step.lastIndex}`;
      return {
        text: `starts in term ${step.currentTerm} with ${log}`,
        why: "Term, vote and log were on its disk, so it remembers what it promised before it died.",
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
        text: `hears that ${step.peer} has died`,
        why: "All threads are in one process, so the news come at once. If it was the leader, nobody waits for the election timeout.",
        rule: "flotilla",
      };
    case "propose":
      return {
        text: `takes ${entries(step.firstIndex, step.lastIndex)} from clients`,
        why: "Only the leader takes commands. It appends each one to its log, and then sends it to the others.",
        rule: "§5.3",
      };
    case "append":
      return {
        text: `writes ${entries(step.firstIndex, step.lastIndex)} to its disk`,
        why: "An entry counts only where it is on disk, so a peer writes before it answers.",
        rule: "Figure 2",
      };
    case "truncate":
      return {
        text: `removes its entries from ${step.from} on`,
        why: "They conflict with the leader's log. They were never committed, so nobody was told that they would last.",
        rule: "§5.3",
      };
    case "saved":
      return {
        text: "has it on disk",
        why: "Now it may answer: term, vote and entries survive a crash.",
        rule: "Figure 2",
      };
    case "commit":
      return peer.role === "leader"
        ? {
            text: `commits up to entry ${step.commitIndex}`,
            why: `${majority} peers, a majority, have the entry on disk, and it is of the leader's own term ${peer.currentTerm}.`,
            rule: "§5.3, §5.4.2",
          }
        : {
            text: `learns that all up to entry ${step.commitIndex} is committed`,
            why: "The leader's messages say how far it has committed, and this peer has the same entries up to there.",
            rule: "§5.3",
          };
    case "apply":
      return {
        text: `applies ${entries(step.firstIndex, step.lastIndex)}`,
        why: "Committed entries go to the state machine, in order and each once. So all peers reach the same state.",
        rule: "§5.3",
      };
    case "snapshot":
      return step.installed
        ? {
            text: `installs the leader's snapshot of entry ${step.index}`,
            why: "The leader no longer has the entries that this peer lacks, so it sent its state instead.",
            rule: "§7",
          }
        : {
            text: `takes a snapshot of entry ${step.index}`,
            why: "The state replaces the log up to there, which may then be removed.",
            rule: "§7",
          };
    case "send":
      return ofMessage(`sends ${step.to}`, step.message, { peer, received, majority }, true);
    case "receive":
      return ofMessage(`gets from ${step.from}`, step.message, { peer, received, majority }, false);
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
        text: "asks whether it would be elected",
        why: "It has heard from no leader for its election timeout. It asks before it begins a new term, so that a peer that was cut off disturbs nobody.",
        rule: "§5.2, thesis 9.6",
      };
    case "candidate":
      return {
        text: `campaigns in term ${currentTerm}`,
        why: `A majority, ${majority} with itself, would vote for it. So it begins a new term and asks for votes.`,
        rule: "§5.2",
      };
    case "leader":
      return {
        text: `leads term ${currentTerm}`,
        why: `It has the votes of a majority, ${majority} with its own. Each peer votes once in a term, so no other can have a majority too.`,
        rule: "§5.2",
      };
    case "follower":
      if (currentTerm > peer.currentTerm) {
        const source = received === undefined ? "a message" : `a message from ${received.from}`;
        return {
          text: `is a follower in term ${currentTerm}`,
          why: `It saw this term in ${source}. Whoever sees a later term than its own adopts it and follows.`,
          rule: "§5.1",
        };
      }
      return peer.role === "leader"
        ? {
            text: "steps down",
            why: "No majority has answered it for an election timeout, so another leader may be there already.",
            rule: "thesis 6.2",
          }
        : {
            text: `${id === peer.id ? "gives" : "gave"} up its attempt`,
            why: "Another peer leads this term, or may win it.",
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
      ? `: it ends with entry ${message.lastLogIndex} of term ${message.lastLogTerm}, and this one with entry ${peer.lastIndex}`
      : "";
  return {
    text,
    why: `It had not voted in this term, and ${votedFor}'s log is at least as up to date as its own${logs}.`,
    rule: "§5.4.1",
  };
}

/** @param isSent whether the peer sent the message; otherwise it received it. */
function ofMessage(verb: string, message: TracedMessage, { peer }: Background, isSent: boolean): Explanation {
  const { term } = message;
  switch (message.type) {
    case "PreVote":
      return {
        text: `${verb} the question whether it would get a vote in term ${term}`,
        why: "Nobody's term or vote changes by this question.",
        rule: "thesis 9.6",
      };
    case "PreVoteReply":
      return message.voteGranted
        ? { text: `${verb}: yes, you would get my vote`, why: "It hears no leader either.", rule: "thesis 9.6" }
        : {
            text: `${verb}: no, you would not get my vote`,
            why: "It hears from a leader, has voted, or its own log is more up to date.",
            rule: "thesis 9.6",
          };
    case "RequestVote":
      return {
        text: `${verb} a request for its vote in term ${term}`,
        why: `The request says where the candidate's log ends: at entry ${message.lastLogIndex} of term ${message.lastLogTerm}.`,
        rule: "§5.2",
      };
    case "RequestVoteReply":
      return message.voteGranted
        ? { text: `${verb} a vote in term ${term}`, why: "The vote is on disk before it is sent.", rule: "§5.2" }
        : {
            text: `${verb} a refusal in term ${term}`,
            why: "It has voted for another, hears from a leader, or its own log is more up to date.",
            rule: "§5.4.1",
          };
    case "AppendEntries": {
      const { prevLogIndex, prevLogTerm, lastIndex, leaderCommit } = message;
      if (lastIndex === prevLogIndex) {
        return {
          text: `${verb} a heartbeat: committed up to ${leaderCommit}`,
          why: "As long as followers hear from their leader, none of them campaigns.",
          rule: "§5.2",
        };
      }
      return {
        text: `${verb} ${entries(prevLogIndex + 1, lastIndex)}`,
        why: isSent
          ? "The leader sends each entry to all. It does not wait for its own disk."
          : `They fit if its log has entry ${prevLogIndex} of term ${prevLogTerm}. Then all before is equal too.`,
        rule: isSent ? "§5.3, thesis 10.2.1" : "§5.3",
      };
    }
    case "AppendEntriesReply":
      return message.success
        ? {
            text: `${verb}: I have all up to entry ${message.matchIndex}`,
            why: "They are on the follower's disk. The leader counts how many have them.",
            rule: "§5.3",
          }
        : {
            text: `${verb}: entry ${message.prevLogIndex} is not in my log`,
            why: `The logs differ. The leader tries again with earlier entries, from ${message.conflictIndex} on.`,
            rule: "§5.3",
          };
    case "InstallSnapshot":
      return {
        text: `${verb} part ${message.chunk + 1} of the snapshot of entry ${message.lastIncludedIndex}`,
        why: "The leader has removed the entries that this follower lacks.",
        rule: "§7",
      };
    case "InstallSnapshotReply":
      return {
        text: message.installed ? `${verb}: I have the whole snapshot` : `${verb}: the snapshot's next part, please`,
        why: "A lost part is sent again.",
        rule: "§7",
      };
    case "ReadIndex":
      return {
        text: `${verb} the question how far a read must see`,
        why: `${peer.leader ?? "The leader"} answers when a majority has confirmed that it still leads.`,
        rule: "§8, thesis 6.4",
      };
    case "ReadIndexReply":
      return {
        text: message.granted ? `${verb}: read at entry ${message.index}` : `${verb}: I do not lead any more`,
        why: "Whoever reads applies the log up to there first, and so sees all that was acknowledged before.",
        rule: "§8, thesis 6.4",
      };
  }
}

function ofEvent(event: PlainEvent): Explanation {
  const error = typeof event["error"] === "string" ? event["error"] : "the reason is unknown";
  const rule = "flotilla";
  switch (event.type) {
    case "up":
      return { text: `is up, for the ${ordinal(Number(event["incarnation"]))} time`, why: "Its store is open.", rule };
    case "verify":
      return {
        text: `has read ${Math.round(Number(event["fraction"]) * 100)} % of its store`,
        why: "A used store is checked before it is used again.",
        rule,
      };
    case "leader":
      return {
        text: `is the leader of term ${event["term"]}`,
        why: "The app's thread has heard of it, and sends it all commands from now on.",
        rule: "§8",
      };
    case "crash":
      return event["requested"] === true
        ? { text: "is killed", why: "Somebody called crash(). What it had acknowledged is on its disk.", rule }
        : { text: `dies: ${error}`, why: "Its thread has ended by itself.", rule };
    case "restart":
      return {
        text: `is started again in ${event["delayMs"]} ms`,
        why: "The supervisor restarts dead peers, each time a little later.",
        rule,
      };
    case "disk-full":
      return { text: "has no room on its disk", why: "It starts again when there is some.", rule };
    case "given-up":
      return { text: `is given up: ${error}`, why: "It is not started again by itself.", rule };
    case "wedged":
      return { text: "hangs in native code", why: "Its thread cannot be ended safely.", rule };
    case "down":
      return { text: "is stopped", why: "Somebody called stop(). It stays down until start().", rule };
    case "paused":
      return { text: "is paused", why: "Its thread stands still, and the messages to it wait.", rule };
    case "resumed":
      return { text: "goes on", why: "It reads all messages that have waited.", rule };
    case "reach": {
      const peers = event["peers"] as readonly string[];
      const reached = peers.length === 0 ? "nobody" : peers.join(", ");
      return { text: `reaches ${reached}`, why: "The injected faults of the network have changed.", rule };
    }
    case "snapshot":
      return {
        text: `has a snapshot of entry ${event["index"]}, ${event["bytes"]} bytes`,
        why: event["installed"] === true ? "It came from the leader." : "The log up to there may be removed now.",
        rule: "§7",
      };
    case "snapshot-failed":
      return { text: `could not take a snapshot: ${error}`, why: "The last one stays, and the log grows.", rule };
    case "note":
      return { text: String(event["text"]), why: "This was done to the cluster.", rule: "" };
    case "broken":
      return {
        text: String(event["text"]),
        why: "This must never be. The steps before show how it came about.",
        rule: "",
      };
  }
}

function entries(first: number, last: number): string {
  return first === last ? `entry ${first}` : `entries ${first} to ${last}`;
}

function ordinal(count: number): string {
  const teens = count % 100 >= 11 && count % 100 <= 13;
  return `${count}${(teens ? undefined : ["st", "nd", "rd"][(count % 10) - 1]) ?? "th"}`;
}
