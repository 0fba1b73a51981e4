import { ClusterSafety } from "./cluster-safety.ts";
import { describeConfiguration, isSameConfiguration } from "./configuration.ts";
import { write } from "./disk.ts";
import { ReferenceIncarnation } from "./incarnation.ts";
import { PlainLog } from "./plain-log.ts";
import { demand, Forbidden, RULES, type Rule } from "./rules.ts";
import type { Durable, Server } from "./server.ts";
import type { IncarnationRecord, Outgoing, RaftCall, Start } from "./trace.ts";
import { type RecordLocation, Wire } from "./wire.ts";

/** The first step in the records of a cluster that the specification does not permit. */
export interface Rejection {
  readonly peer: string;
  readonly incarnation: number;
  /**
   * The number of the step in this incarnation, from 0. Undefined if its start, or the incarnation as a whole, breaks
   * the rule.
   */
  readonly step: number | undefined;
  readonly rule: Rule;
  /** The rule in one sentence, with its source in the paper, raft.tla or the dissertation. */
  readonly section: string;
  /** What the peer did. */
  readonly reason: string;
}

/** The verdict of `checkConformance`. `lives` counts the incarnations that were checked, and `steps` their steps. */
export type Conformance =
  | { readonly accepted: true; readonly lives: number; readonly steps: number }
  | { readonly accepted: false; readonly rejection: Rejection };

/** Checks the records of one cluster, as `checkConformance` describes. */
export function checkCluster(records: readonly IncarnationRecord[]): Conformance {
  const checker = new ClusterChecker();
  try {
    checker.check(records);
  } catch (error) {
    if (!(error instanceof Forbidden)) throw error;
    const { rule, message: reason } = error;
    return { accepted: false, rejection: { ...checker.place, rule, section: RULES[rule], reason } };
  }
  return { accepted: true, lives: records.length, steps: records.reduce((sum, { steps }) => sum + steps.length, 0) };
}

/** Describes a rejection in two lines: what the peer did, and which rule forbids it. */
export function explainRejection({ peer, incarnation, step, rule, section, reason }: Rejection): string {
  if (rule === undefined) throw new TypeError("explainRejection: expected result.rejection, got no rejection");
  const where = step === undefined ? "" : `, step ${step}`;
  return `${peer}, incarnation ${incarnation}${where}: ${reason}\n${rule}: ${section}`;
}

function incarnationOf({ options }: Start): number {
  return options.incarnation ?? 0;
}

/** The previous incarnation of a peer. */
interface PreviousIncarnation {
  readonly incarnation: number;
  /** What it may have left on disk: its last save may or may not have been written. */
  readonly disks: readonly Durable[];
}

class ClusterChecker {
  /** The location in the records that is being checked. */
  place: RecordLocation = { peer: "", incarnation: 0, step: undefined };
  readonly #safety = new ClusterSafety();
  readonly #wire = new Wire();
  /** The location of each term's election in the records. */
  readonly #elections = new Map<number, RecordLocation>();
  /** The messages that are sent when the save in flight is durable. Votes count from then on. */
  #held: readonly Outgoing[] = [];

  check(records: readonly IncarnationRecord[]): void {
    const inOrder = records.toSorted((one, other) => incarnationOf(one.start) - incarnationOf(other.start));
    for (const peer of new Set(records.map(({ start }) => start.options.id))) {
      let before: PreviousIncarnation | undefined;
      for (const record of inOrder) {
        if (record.start.options.id === peer) before = this.#checkIncarnation(record, before);
      }
    }
    this.#wire.check((place) => {
      this.place = place;
    });
    this.#safety.checkLeaders((peer, term) => {
      this.place = this.#elections.get(term) ?? { peer, incarnation: 0, step: undefined };
    });
  }

  /**
   * @param before the previous incarnation; undefined if it is not known.
   * @returns this incarnation, for the next one; undefined if its record is truncated.
   */
  #checkIncarnation(
    { start, steps, isCut }: IncarnationRecord,
    before: PreviousIncarnation | undefined,
  ): PreviousIncarnation | undefined {
    const peer = start.options.id;
    const incarnation = incarnationOf(start);
    this.place = { peer, incarnation, step: undefined };
    this.#wire.begin(peer, incarnation, isCut);
    this.#held = [];
    const reference = new ReferenceIncarnation(start, inherit(start, before));
    const { server } = reference;
    this.#safety.committed(server, 0);
    steps.forEach((step, at) => {
      this.place = { peer, incarnation, step: at };
      const { commitIndex, role } = server;
      this.#exchange(step.call, step.threw !== undefined);
      reference.take(step);
      if (server.commitIndex > commitIndex) this.#safety.committed(server, commitIndex);
      if (server.role === "leader" && role !== "leader") {
        if (!this.#elections.has(server.currentTerm)) this.#elections.set(server.currentTerm, this.place);
        this.#safety.leads(peer, server.currentTerm, server.log);
      }
    });
    return isCut ? undefined : { incarnation, disks: leftBy(server) };
  }

  /** Records the messages and the votes of a step. */
  #exchange(call: RaftCall, threw: boolean): void {
    const { peer, incarnation } = this.place;
    if (call.kind === "step") this.#wire.receive(call.from, call.incarnation, call.message, this.place);
    if (threw) return;
    if (call.kind === "saved") {
      this.#wire.saved(peer, incarnation);
      this.#noteVotes(peer, this.#held);
      this.#held = [];
    }
    if (call.kind !== "effects" || call.returned === undefined) return;
    const { before, save, after } = call.returned;
    this.#wire.send(peer, incarnation, before, false);
    this.#wire.send(peer, incarnation, after, save !== undefined);
    if (save === undefined) this.#noteVotes(peer, after);
    else this.#held = after;
  }

  #noteVotes(peer: string, after: readonly Outgoing[]): void {
    for (const { to, message } of after) {
      if (message.type === "RequestVote") this.#safety.voted(peer, message.term, peer);
      if (message.type === "RequestVoteReply" && message.voteGranted) this.#safety.voted(peer, message.term, to);
    }
  }
}

/** What may be on disk at the end of an incarnation: the save in flight may or may not have been written. */
function leftBy({ durable, saving }: Server): readonly Durable[] {
  if (saving === undefined) return [durable];
  const written = { ...durable, log: durable.log.copy() };
  write(written, saving);
  return [durable, written];
}

/**
 * Restart(i): an incarnation starts with the term, vote, log and snapshot that the previous one left.
 * @returns the log that the previous incarnation left; undefined if there was none, or if records in between are
 * missing.
 */
function inherit(start: Start, before: PreviousIncarnation | undefined): PlainLog | undefined {
  const { stored } = start;
  const { hardState, snapshot, firstIndex, lastIndex, used } = stored;
  const { currentTerm, votedFor } = hardState;
  if (before === undefined) {
    const isEmpty = currentTerm === 0 && votedFor === undefined && lastIndex === 1 && snapshot === undefined;
    demand(
      used || isEmpty,
      "restart",
      () => `its first incarnation starts in term ${currentTerm} with a log up to ${lastIndex}`,
    );
    return undefined;
  }
  const fits = before.disks.find(
    (durable) =>
      durable.currentTerm === currentTerm &&
      durable.votedFor === votedFor &&
      durable.snapshot?.index === snapshot?.index &&
      durable.log.lastIndex === lastIndex &&
      hasTerms(durable.log, stored),
  );
  const isNext = incarnationOf(start) <= before.incarnation + 1;
  if (fits === undefined && !isNext) return undefined;
  const was = before.disks.map(
    ({ currentTerm, votedFor, log }) =>
      `term ${currentTerm}, a vote for ${votedFor ?? "nobody"}, a log up to ${log.lastIndex} of term ${log.lastTerm}`,
  );
  demand(
    fits !== undefined,
    "restart",
    () =>
      `it begins with term ${currentTerm}, a vote for ${votedFor ?? "nobody"} and a log of ${firstIndex}..${lastIndex}; ` +
      `its previous incarnation left ${was.join(", or ")}`,
  );
  const { configuration } = PlainLog.stored(start);
  demand(
    isSameConfiguration(configuration, fits.log.configuration),
    "restart",
    () =>
      `it begins with ${describeConfiguration(configuration)}; its previous incarnation left ${describeConfiguration(fits.log.configuration)}`,
  );
  return fits.log;
}

/** Whether a log has the terms that a store reports. */
function hasTerms(log: PlainLog, { firstIndex, lastIndex, terms }: Start["stored"]): boolean {
  for (let index = Math.max(firstIndex, log.baseIndex); index <= lastIndex; index++) {
    const term = terms.findLast((run) => run.firstIndex <= index)?.term;
    if (log.termAt(index) !== term) return false;
  }
  return true;
}
