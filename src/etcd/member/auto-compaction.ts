import { clearInterval, setInterval } from "../../timers.ts";
import { compactTo } from "../services/kv.ts";
import type { Member } from "./member.ts";

/** How much history stays readable: the last revisions, or all that was the present within so many milliseconds. */
export type KeptHistory = { readonly revisions: number } | { readonly ms: number };

/** How often it is looked what may go when revisions are counted, in milliseconds. */
const LOOK_MS = 1_000;
/** For a time it is looked so many times within that time. */
const LOOKS = 10;

/** Compacts the history again and again, so that it does not grow for ever. */
export class AutoCompaction {
  readonly #member: Member;
  readonly #timer: NodeJS.Timeout;
  /** The revisions at the last looks, the oldest first. */
  readonly #seen: number[] = [];
  #compacted = 0;
  #isBusy = false;

  constructor(member: Member, keep: KeptHistory) {
    this.#member = member;
    const look = () => this.#look(keep);
    this.#timer = setInterval(look, "ms" in keep ? Math.max(1, keep.ms / LOOKS) : LOOK_MS).unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #look(keep: KeptHistory): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      const present = await this.#member.revision();
      const last = "revisions" in keep ? present - keep.revisions : this.#before(present);
      if (last > this.#compacted) {
        this.#compacted = last;
        await compactTo(this.#member, last);
      }
    } catch {
      // A client may have compacted more than this. Otherwise a later look does it.
    }
    this.#isBusy = false;
  }

  /** The revision that was the present the kept time ago; 0 when there was no look then. */
  #before(present: number): number {
    this.#seen.push(present);
    return this.#seen.length > LOOKS ? (this.#seen.shift() ?? 0) : 0;
  }
}
