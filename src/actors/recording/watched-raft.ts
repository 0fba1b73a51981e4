import type { Effects } from "../../raft/effects.ts";
import type { MembershipChange, Refusal } from "../../raft/membership.ts";
import type { Message, PeerId } from "../../raft/message.ts";
import type { Appended, Raft } from "../../raft/raft.ts";
import type { StepReporter } from "./step-reporter.ts";

/** What a peer's loop calls to drive its algorithm. */
export type Driven = Pick<Raft, "step" | "propose" | "changeMembership" | "advance" | "peerDied" | "effects" | "saved">;

/**
 * Wraps the algorithm to report its steps temporarily. A peer calls it instead of the algorithm only while there are
 * subscribers, so it costs nothing otherwise. {@link TracedRaft} reports steps for its whole lifetime.
 */
export class WatchedRaft implements Driven {
  readonly #raft: Driven;
  readonly #reporter: StepReporter;

  constructor(raft: Driven, reporter: StepReporter) {
    this.#raft = raft;
    this.#reporter = reporter;
  }

  step(from: PeerId, incarnation: number, message: Message, now: number): void {
    this.#reporter.received(from, message);
    this.#raft.step(from, incarnation, message, now);
    this.#reporter.changed();
  }

  propose(packed: Uint8Array, time: number): Appended | undefined {
    const appended = this.#raft.propose(packed, time);
    if (appended !== undefined) this.#reporter.proposed(appended);
    return appended;
  }

  changeMembership(change: MembershipChange, time: number, now: number): Appended | Refusal {
    const result = this.#raft.changeMembership(change, time, now);
    if (typeof result !== "string") this.#reporter.proposed(result);
    this.#reporter.changed();
    return result;
  }

  advance(now: number): void {
    this.#raft.advance(now);
    this.#reporter.changed();
  }

  peerDied(peer: PeerId, incarnation: number, now: number): void {
    this.#reporter.died(peer, incarnation);
    this.#raft.peerDied(peer, incarnation, now);
    this.#reporter.changed();
  }

  effects(): Effects | undefined {
    const effects = this.#raft.effects();
    this.#reporter.changed();
    if (effects !== undefined) this.#reporter.decided(effects);
    return effects;
  }

  saved(now: number): void {
    this.#reporter.saved();
    this.#raft.saved(now);
    this.#reporter.changed();
    this.#reporter.released();
  }
}
