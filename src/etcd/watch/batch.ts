import type { Message } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { KeyRange } from "../store/key-index.ts";
import { passes } from "../store/watch-events.ts";
import { ByKey } from "./by-key.ts";
import { type Interest, startsPart } from "./interest.ts";

interface Change extends Message<"Change"> {
  readonly key: string;
  readonly revision: number;
}

/** The changes of some whole revisions. They are encoded once for all watchers with the same interest. */
export class Batch {
  /** The last revision that it covers. */
  readonly revision: number;
  readonly changes: readonly Change[];
  readonly #byKey: ByKey<Change>;
  readonly #encoded = new Map<string, readonly Uint8Array[]>();

  constructor(events: readonly Message<"Change">[], revision: number) {
    this.revision = revision;
    this.changes = events.map(({ type, kv, prev_kv }) => {
      const { key, mod_revision } = decode("KeyValue", kv);
      return { type, kv, prev_kv, key, revision: mod_revision };
    });
    this.#byKey = new ByKey(this.changes);
  }

  concerns(keys: KeyRange): boolean {
    return this.#byKey.within(keys).length > 0;
  }

  /**
   * A watcher's events, as the encoded fields of one response or of each fragment. Empty if none match.
   * @param next the first revision that the watcher has not received.
   * @param compacted events up to this revision have no previous values.
   */
  eventsFor(interest: Interest, next: number, compacted: number): readonly Uint8Array[] {
    const isWhole = Math.max(next, compacted + 1) <= (this.changes[0]?.revision ?? 0);
    const known = isWhole ? this.#encoded.get(interest.id) : undefined;
    if (known !== undefined) return known;
    const changes = this.#byKey.within(interest);
    if (changes.length === 0) return NONE;
    const events = changes
      .filter(({ type, revision }) => revision >= next && passes(type, interest))
      .map((change) =>
        interest.prev_kv && change.revision > compacted ? change : { type: change.type, kv: change.kv },
      );
    const encoded = partsOf(events, interest).map((part) => encode("ChangesResponse", { events: part }));
    if (isWhole) this.#encoded.set(interest.id, encoded);
    return encoded;
  }
}

const NONE = [] as const;
/** The maximum overhead of an event beyond its key-values, in bytes. */
const EVENT_BYTES = 20;

function partsOf<Event extends { kv: Uint8Array; prev_kv?: Uint8Array }>(
  events: Event[],
  interest: Interest,
): Event[][] {
  const parts: Event[][] = [];
  let bytes = 0;
  for (const event of events) {
    const more = EVENT_BYTES + event.kv.length + (event.prev_kv?.length ?? 0);
    if (startsPart(interest, bytes, more)) {
      parts.push([]);
      bytes = 0;
    }
    parts.at(-1)?.push(event);
    bytes += more;
  }
  return parts;
}
