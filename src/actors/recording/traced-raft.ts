import type { TraceStep } from "../../cluster/monitoring/trace.ts";
import type { Effects } from "../../raft/effects.ts";
import type { Stored, StoreReader } from "../../raft/initial-state.ts";
import type { MembershipChange, Refusal } from "../../raft/membership.ts";
import type { Message, PeerId } from "../../raft/message.ts";
import type { RaftOptions } from "../../raft/options.ts";
import { type Appended, Raft } from "../../raft/raft.ts";
import { StepReporter } from "./step-reporter.ts";

/** Creates a peer's algorithm. */
export type RaftFactory = (...parameters: ConstructorParameters<typeof TracedRaft>) => TracedRaft;

export const createRaft: RaftFactory = (...parameters) => new TracedRaft(...parameters);

/**
 * The algorithm with an optional trace. It reports each input, then what the input has changed, then the messages and
 * writes that follow.
 */
export class TracedRaft extends Raft {
  /** @internal Undefined while nothing is traced. It may be replaced between two calls. */
  reporter: StepReporter | undefined;

  /** @param report receives the steps in order. It must not call the algorithm. Default: no trace. */
  constructor(
    options: RaftOptions,
    stored: Stored,
    reader: StoreReader,
    clock: { now(): number },
    report?: (step: TraceStep) => void,
  ) {
    super(options, stored, reader, clock.now());
    if (report === undefined) return;
    this.reporter = new StepReporter(this, () => clock.now(), report);
    this.reporter.started();
  }

  override step(from: PeerId, incarnation: number, message: Message, now: number): void {
    this.reporter?.received(from, message);
    super.step(from, incarnation, message, now);
    this.reporter?.changed();
  }

  override propose(packed: Uint8Array, time: number): Appended | undefined {
    const appended = super.propose(packed, time);
    if (appended !== undefined) this.reporter?.proposed(appended);
    return appended;
  }

  override changeMembership(change: MembershipChange, time: number, now: number): Appended | Refusal {
    const result = super.changeMembership(change, time, now);
    if (typeof result !== "string") this.reporter?.proposed(result);
    this.reporter?.changed();
    return result;
  }

  override advance(now: number): void {
    super.advance(now);
    this.reporter?.changed();
  }

  override peerDied(peer: PeerId, incarnation: number, now: number): void {
    this.reporter?.died(peer, incarnation);
    super.peerDied(peer, incarnation, now);
    this.reporter?.changed();
  }

  override effects(): Effects | undefined {
    const effects = super.effects();
    this.reporter?.changed();
    if (effects !== undefined) this.reporter?.decided(effects);
    return effects;
  }

  override saved(now: number): void {
    this.reporter?.saved();
    super.saved(now);
    this.reporter?.changed();
    this.reporter?.released();
  }
}
