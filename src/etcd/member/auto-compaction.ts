import { clearInterval, setInterval } from "../../timers.ts";
import { EtcdError } from "../errors.ts";
import { compactTo } from "../services/kv.ts";
import type { Member } from "./member.ts";

/**
 * How much history stays readable: a number of revisions, or every revision that was current within the last `ms`
 * milliseconds.
 */
export type KeptHistory = { readonly revisions: number } | { readonly ms: number };

/** The check interval for retention by revision count, in milliseconds. */
const CHECK_MS = 1_000;
/** The number of checks per retention period, for retention by time. */
const CHECKS_PER_PERIOD = 10;

/** Compacts the history periodically, so that it does not grow without bound. */
export class AutoCompaction {
  readonly #member: () => Member;
  readonly #timer: NodeJS.Timeout;
  /** The revisions at the most recent checks, oldest first. */
  readonly #seen: number[] = [];
  #compacted = 0;
  #isBusy = false;

  /** @param member returns any current member. */
  constructor(member: () => Member, keep: KeptHistory) {
    this.#member = member;
    const check = () => this.#check(keep);
    this.#timer = setInterval(check, "ms" in keep ? Math.max(1, keep.ms / CHECKS_PER_PERIOD) : CHECK_MS).unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #check(keep: KeptHistory): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      const current = await this.#member().revision();
      const last = "revisions" in keep ? current - keep.revisions : this.#before(current);
      if (last > this.#compacted) {
        await compactTo(this.#member(), last).catch(unlessRefused);
        this.#compacted = last;
      }
    } catch {
      // A later check retries.
    }
    this.#isBusy = false;
  }

  /** The revision that was current one retention period ago; 0 if no check ran then. */
  #before(current: number): number {
    this.#seen.push(current);
    return this.#seen.length > CHECKS_PER_PERIOD ? (this.#seen.shift() ?? 0) : 0;
  }
}

/** A refusal means that a client has already compacted further. */
function unlessRefused(error: unknown): void {
  if (!(error instanceof EtcdError)) throw error;
}
