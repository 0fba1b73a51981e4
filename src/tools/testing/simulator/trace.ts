import Denque from "denque";
import type { TracedMessage, TraceStep } from "../../../cluster/monitoring/trace.ts";
import { describeStep, range } from "../timeline.ts";
import { headingOf, type Layout, linesOf } from "../timeline-layout.ts";
import type { Watcher } from "./world.ts";

const LAYOUT: Layout = { timeWidth: 10, columnWidth: 30 };

/** The last events of a run as text, with a line for each event and a column for each peer. */
export class Trace implements Watcher {
  readonly #peers: number;
  readonly #lines: Denque<string>;
  /** How many lines were added, including those that were dropped. */
  #added = 0;

  /** @param keptLines how many of the last lines to keep. */
  constructor(peers: number, keptLines: number) {
    this.#peers = peers;
    this.#lines = new Denque([], { capacity: keptLines });
  }

  step(peer: string, step: TraceStep, command?: string): void {
    const text = isQuiet(step) ? undefined : describe(step);
    if (text !== undefined) this.#add(peer, step.at, command === undefined ? text : `${text}: ${command}`);
  }

  note(peer: string | undefined, at: number, text: string): void {
    this.#add(peer, at, text);
  }

  /** The lines, below a header, and below a note on how many were dropped. */
  get lines(): readonly string[] {
    const names = Array.from({ length: this.#peers }, (_, at) => `p${at + 1}`);
    const kept = this.#lines.toArray();
    const dropped = this.#added - kept.length;
    return [headingOf(LAYOUT, names), ...(dropped > 0 ? [`(${dropped} earlier lines omitted)`] : []), ...kept];
  }

  #add(peer: string | undefined, at: number, text: string): void {
    const column = peer === undefined ? 0 : Number(peer.slice(1)) - 1;
    const time = (at / 1_000).toFixed(4);
    const lines = linesOf(LAYOUT, time, column, peer === undefined ? `-- ${text}` : text);
    for (const line of lines) this.#lines.push(line);
    this.#added += lines.length;
  }
}

function describe(step: TraceStep): string | undefined {
  switch (step.kind) {
    case "receive":
      return `${step.from}> ${describeMessage(step.message)}`;
    case "send":
      return `>${step.to} ${describeMessage(step.message)}`;
    case "propose":
      return `accepts ${range(step.firstIndex, step.lastIndex)}`;
    case "snapshot":
      return step.installed ? `installs snapshot ${step.index}` : `snapshot ${step.index}`;
    default:
      return describeStep(step);
  }
}

/** Whether a step only sends or receives a heartbeat that carries nothing new. Traces and pages omit these. */
export function isQuiet(step: TraceStep): boolean {
  return "message" in step && step.message.type === "AppendEntries" && step.message.isQuiet;
}

/** A message in a few characters: its type, `t` with its term, and its main fields. */
function describeMessage(message: TracedMessage): string {
  const { term } = message;
  switch (message.type) {
    case "PreVote":
    case "RequestVote":
      return `${message.type} t${term}, log ${message.lastLogIndex}/t${message.lastLogTerm}`;
    case "PreVoteReply":
    case "RequestVoteReply":
      return `${message.voteGranted ? "yes" : "no"}, ${message.type === "PreVoteReply" ? "pre " : ""}t${term}`;
    case "AppendEntries": {
      const { prevLogIndex, prevLogTerm, lastIndex, leaderCommit } = message;
      const entries = lastIndex > prevLogIndex ? `+${prevLogIndex + 1}..${lastIndex}` : "+0";
      return `AE t${term} @${prevLogIndex}/t${prevLogTerm} ${entries} c${leaderCommit}`;
    }
    case "AppendEntriesReply":
      return message.success
        ? `AE ok t${term} to ${message.matchIndex}`
        : `AE no t${term} @${message.prevLogIndex} try ${message.conflictIndex}`;
    case "InstallSnapshot":
      return `IS t${term} of ${message.lastIncludedIndex} #${message.chunk}`;
    case "InstallSnapshotReply":
      return `IS ${message.installed ? "done" : `next #${message.nextChunk}`} t${term} of ${message.lastIncludedIndex}`;
    case "TimeoutNow":
      return `TimeoutNow t${term}`;
    case "ReadIndex":
      return `read? t${term}`;
    case "ReadIndexReply":
      return message.granted ? `read at ${message.index} t${term}` : `read no t${term}`;
  }
}
