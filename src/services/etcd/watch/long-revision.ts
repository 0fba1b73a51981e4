import type { Message } from "../proto/messages.ts";
import { passes } from "../store/watch-events.ts";
import { ByKey } from "./by-key.ts";
import { type Interest, startsPart } from "./interest.ts";

/** The events of one response: the location of the first in the store, and their total length. */
interface Extent {
  readonly record: string;
  readonly place: number;
  bytes: number;
}

/** The responses that watchers with one interest get for a long revision. */
export interface Plan {
  readonly interest: Interest;
  readonly extents: Extent[];
  /** Whether any event has a previous value. */
  hasPrevious: boolean;
}

/**
 * A revision with more events than a batch holds, such as the deletion of a million keys. A watcher gets it in one response, whose length
 * comes first. So it is measured in one pass for all watchers, and each response is then read while it is sent.
 */
export class LongRevision {
  readonly revision: number;
  readonly #plans = new Map<string, Plan>();

  constructor(revision: number, interests: readonly Interest[]) {
    this.revision = revision;
    for (const interest of interests) this.#plans.set(interest.id, { interest, extents: [], hasPrevious: false });
  }

  /** Measures the next events. */
  add(sizes: readonly Message<"EventSize">[]): void {
    const byKey = new ByKey(sizes);
    for (const plan of this.#plans.values()) {
      const { interest, extents } = plan;
      for (const size of byKey.within(interest)) {
        if (!passes(size.type, interest)) continue;
        const bytes = interest.prev_kv ? size.bytes_with_prev_kv : size.bytes;
        plan.hasPrevious ||= bytes > size.bytes;
        const last = extents.at(-1);
        if (last !== undefined && !startsPart(interest, last.bytes, bytes)) last.bytes += bytes;
        else extents.push({ record: size.record, place: size.place, bytes });
      }
    }
  }

  /** @param interest one of those that were measured. */
  planOf({ id }: Interest): Plan {
    return this.#plans.get(id) as Plan;
  }
}
