import { type Random, seededRandom } from "../../../../base/random.ts";
import { HOP_MS, type Trip } from "./clerks.ts";

/**
 * The small choices of a search's run: delays and losses. Each step seeds them anew, so that removing one step changes
 * little in the others.
 */
export class Noise {
  readonly #gapMs: number;
  readonly #loss: number;
  /** Undefined while nothing is lost or delayed. */
  #random: Random | undefined;

  /** @param gapMs the scale of delays. @param loss the probability of a loss. */
  constructor(gapMs: number, loss: number) {
    this.#gapMs = gapMs;
    this.#loss = loss;
  }

  /** With 0, nothing is lost or delayed, and every chance is missed. */
  seed(seed: number): void {
    this.#random = seed === 0 ? undefined : seededRandom(seed);
  }

  chance(probability: number): boolean {
    return this.#random !== undefined && this.#random() < probability;
  }

  /** An integer from 0 up to but not including `limit`. */
  below(limit: number): number {
    return Math.floor((this.#random?.() ?? 0) * limit);
  }

  loses(): boolean {
    return this.chance(this.#loss);
  }

  delayMs(): number {
    return HOP_MS + (this.#random?.() ?? 0) * this.#gapMs * (this.chance(0.05) ? 4 : 0.1);
  }

  /** What becomes of a clerk's call. If it fails, its request is lost, arrives in time, or arrives much later. */
  trip(): Trip {
    const [requestMs, replyMs] = [this.delayMs(), this.delayMs()];
    if (!this.loses()) return { requestMs, replyMs };
    const failureMs = this.delayMs();
    const fate = this.below(4);
    if (fate === 0) return { requestMs: undefined, replyMs, failureMs };
    if (fate === 1) return { requestMs, replyMs, losesReply: true };
    return { requestMs: fate === 2 ? requestMs : requestMs + this.below(8 * this.#gapMs), replyMs, failureMs };
  }
}
