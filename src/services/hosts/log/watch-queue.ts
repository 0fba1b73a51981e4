import type { Message } from "../../etcd/proto/messages.ts";
import type { Layout } from "../layout.ts";
import type { KeyValue, LogPut } from "./stored-log.ts";

/**
 * The events of one watch, in order, with the number of batches that precede each batch and guard.
 *
 * For a batch, the head of the same transaction has that number. A guard has no such evidence, so it holds up the queue
 * until the next head arrives, or a read shows that there is none.
 */
export class WatchQueue {
  readonly #layout: Layout;
  readonly #puts: LogPut[] = [];

  constructor(layout: Layout) {
    this.#layout = layout;
  }

  /** Adds the events of one response, which etcd never ends within a transaction. */
  add(events: readonly Message<"Event">[]): void {
    const counts = new Map<number, number>();
    for (const { kv } of events) if (kv?.key === this.#layout.head) counts.set(kv.mod_revision, kv.version - 1);
    let firstUncounted = 0;
    for (const { kv } of events) {
      if (kv === undefined) continue;
      const batchesBefore = counts.get(kv.mod_revision);
      this.#puts.push({ kv, batchesBefore });
      if (batchesBefore === undefined) continue;
      for (; firstUncounted < this.#puts.length; firstUncounted++) this.#count(firstUncounted, batchesBefore);
    }
  }

  /** `head` was read after `guard` had arrived. If it is older, it counts the batches before that guard. */
  headRead(guard: KeyValue, head: KeyValue | undefined): void {
    if ((head?.mod_revision ?? 0) > guard.mod_revision) return;
    const at = this.#puts.findIndex(({ kv }) => kv === guard);
    this.#count(at, head?.version ?? 0);
  }

  /** Removes and returns the events before the first guard that is held. */
  takeReady(): LogPut[] {
    const held = this.#puts.findIndex((put) => this.#isHeld(put));
    return this.#puts.splice(0, held < 0 ? this.#puts.length : held);
  }

  #count(at: number, batchesBefore: number): void {
    const put = this.#puts[at];
    if (put !== undefined && this.#isHeld(put)) this.#puts[at] = { ...put, batchesBefore };
  }

  #isHeld({ kv, batchesBefore }: LogPut): boolean {
    return kv.key === this.#layout.guard && batchesBefore === undefined;
  }
}
