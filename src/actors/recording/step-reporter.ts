import type { TracedMessage, TraceStep, UntimedStep } from "../../cluster/monitoring/trace.ts";
import type { Effects } from "../../raft/effects.ts";
import type { Message, PeerId } from "../../raft/message.ts";
import type { Appended, Raft } from "../../raft/raft.ts";

/** The fields of a peer's state whose changes are steps of the trace. */
type Watched = Pick<Raft, "role" | "currentTerm" | "votedFor" | "leader" | "commitIndex">;

/** The state of a peer's algorithm, which a reporter reads. */
export type Reported = Watched & Pick<Raft, "log" | "snapshot">;

/** Samples the steps to report. Elections and other rare steps are always reported. */
export interface StepSampler {
  /** Whether to report another message or write of the kind that every command causes. */
  takesRoutine(): boolean;
  /** Whether to report another change of the commit index. */
  takesCommit(): boolean;
}

/** Turns the inputs and outputs of a peer's algorithm into the steps of a trace. */
export class StepReporter {
  readonly #raft: Reported;
  readonly #now: () => number;
  readonly #report: (step: TraceStep) => void;
  readonly #sampler: StepSampler | undefined;
  #before: Watched;
  /** The messages that are sent when the current write is complete. */
  #waiting: Effects["after"] = [];

  /**
   * @param report receives the steps in order. It must not call the algorithm.
   * @param sampler if undefined, all steps are reported.
   */
  constructor(raft: Reported, now: () => number, report: (step: TraceStep) => void, sampler?: StepSampler) {
    this.#raft = raft;
    this.#now = now;
    this.#report = report;
    this.#sampler = sampler;
    this.#before = watchedOf(raft);
  }

  /** The peer has started, with what was in its store. */
  started(): void {
    const { currentTerm, votedFor, log, snapshot } = this.#raft;
    const { firstIndex, lastIndex } = log;
    this.#add({ kind: "start", currentTerm, votedFor, firstIndex, lastIndex, snapshotIndex: snapshot?.index ?? 0 });
  }

  /** The algorithm is about to receive a message. */
  received(from: PeerId, message: Message): void {
    if (this.#shouldReport(message)) this.#add({ kind: "receive", from, message: withoutPayload(message) });
  }

  /** The algorithm is about to be notified that a peer's thread has exited. */
  died(peer: PeerId, incarnation: number): void {
    this.#add({ kind: "peer-died", peer, incarnation });
  }

  proposed({ firstIndex, lastIndex }: Appended): void {
    if (this.#takesRoutine()) this.#add({ kind: "propose", firstIndex, lastIndex });
  }

  /** The algorithm has done something, and its state may have changed. */
  changed(): void {
    const before = this.#before;
    const { role, currentTerm, votedFor, leader, commitIndex } = this.#raft;
    if (
      commitIndex === before.commitIndex &&
      role === before.role &&
      currentTerm === before.currentTerm &&
      votedFor === before.votedFor &&
      leader === before.leader
    ) {
      return;
    }
    const isInNewTerm = currentTerm !== before.currentTerm;
    if (isInNewTerm || role !== before.role) this.#add({ kind: "role", role, currentTerm });
    if (votedFor !== undefined && (isInNewTerm || votedFor !== before.votedFor)) {
      this.#add({ kind: "vote", votedFor, currentTerm });
    }
    if (leader !== undefined && role !== "leader" && (isInNewTerm || leader !== before.leader)) {
      this.#add({ kind: "follow", leader, currentTerm });
    }
    if (commitIndex !== before.commitIndex && (this.#sampler?.takesCommit() ?? true)) {
      this.#add({ kind: "commit", commitIndex });
    }
    this.#before = { role, currentTerm, votedFor, leader, commitIndex };
  }

  /** The algorithm has returned the messages to send and the write to perform. */
  decided({ before, save, after, restore }: Effects): void {
    this.#sent(before);
    if (save?.truncateFrom !== undefined) this.#add({ kind: "truncate", from: save.truncateFrom });
    const [first, last] = [save?.batches[0], save?.batches.at(-1)];
    if (first !== undefined && last !== undefined && this.#takesRoutine()) {
      this.#add({ kind: "append", firstIndex: first.firstIndex, lastIndex: last.lastIndex });
    }
    if (save?.snapshot !== undefined) {
      this.#add({ kind: "snapshot", index: save.snapshot.index, installed: restore !== undefined });
    }
    if (save === undefined) this.#sent(after);
    else this.#waiting = after;
  }

  /** The write is complete, and the algorithm is about to be notified. */
  saved(): void {
    // This step is meaningless if the steps before it were sampled out.
    if (this.#sampler === undefined) this.#add({ kind: "saved" });
  }

  /** The messages that waited for the write are now being sent. */
  released(): void {
    this.#sent(this.#waiting);
    this.#waiting = [];
  }

  applied(firstIndex: number, lastIndex: number): void {
    if (this.#takesRoutine()) this.#add({ kind: "apply", firstIndex, lastIndex });
  }

  #sent(outgoing: Effects["after"]): void {
    for (const { to, message } of outgoing) {
      if (this.#shouldReport(message)) this.#add({ kind: "send", to, message: withoutPayload(message) });
    }
  }

  #takesRoutine(): boolean {
    return this.#sampler?.takesRoutine() ?? true;
  }

  #shouldReport(message: Message): boolean {
    if (this.#sampler === undefined) return true;
    switch (message.type) {
      case "AppendEntries":
        // Heartbeats would flood the trace. What a follower learns from one is reported as a separate step.
        return message.batches.length > 0 && this.#sampler.takesRoutine();
      case "AppendEntriesReply":
        return !message.success || (message.matchIndex > message.prevLogIndex && this.#sampler.takesRoutine());
      case "InstallSnapshot":
      case "InstallSnapshotReply":
      case "ReadIndex":
      case "ReadIndexReply":
        return this.#sampler.takesRoutine();
      default:
        return true;
    }
  }

  #add(step: UntimedStep): void {
    this.#report({ at: this.#now(), ...step });
  }
}

function watchedOf({ role, currentTerm, votedFor, leader, commitIndex }: Watched): Watched {
  return { role, currentTerm, votedFor, leader, commitIndex };
}

function withoutPayload(message: Message): TracedMessage {
  switch (message.type) {
    case "AppendEntries": {
      const { batches, ...rest } = message;
      return { ...rest, lastIndex: batches.at(-1)?.lastIndex ?? rest.prevLogIndex };
    }
    case "InstallSnapshot": {
      const { data, ...rest } = message;
      return { ...rest, bytes: data.byteLength };
    }
    default:
      return message;
  }
}
