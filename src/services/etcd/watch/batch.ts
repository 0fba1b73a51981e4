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

/** One response to a watcher. */
interface Response {
  /** The last revision that it covers. */
  readonly revision: number;
  /** Whether the next response continues it. */
  readonly fragment: boolean;
  /** The encoded fields. */
  readonly events: Uint8Array;
}

type Event = Omit<Change, "key" | "prev_kv"> & { readonly prev_kv?: Uint8Array };

/** The changes of some whole revisions. They are encoded once for all watchers with the same interest. */
export class Batch {
  /** The last revision that it covers. */
  readonly revision: number;
  readonly changes: readonly Change[];
  readonly #byKey: ByKey<Change>;
  readonly #encoded = new Map<string, readonly Response[]>();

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
   * The responses with a watcher's events. Empty if none match.
   * @param next the first revision that the watcher has not received.
   * @param compacted events up to this revision have no previous values.
   * @param isHistory whether all revisions share one response, as etcd sends them to a watcher that catches up.
   */
  responsesFor(interest: Interest, next: number, compacted: number, isHistory: boolean): readonly Response[] {
    const isShared = Math.max(next, compacted + 1) <= (this.changes[0]?.revision ?? 0);
    const id = `${isHistory} ${interest.id}`;
    const known = isShared ? this.#encoded.get(id) : undefined;
    if (known !== undefined) return known;
    const changes = this.#byKey.within(interest);
    if (changes.length === 0) return NONE;
    const events = changes
      .filter(({ type, revision }) => revision >= next && passes(type, interest))
      .map((change): Event => {
        const { type, kv, revision } = change;
        return interest.prev_kv && revision > compacted ? change : { type, kv, revision };
      });
    const groups = isHistory ? [events] : cutAtRevisions(events);
    const responses = groups.flatMap((group) => {
      const revision = group === groups.at(-1) ? this.revision : (group.at(-1) as Event).revision;
      return partsOf(group, interest).map((part, at, { length }) => ({
        revision,
        fragment: at < length - 1,
        events: encode("ChangesResponse", { events: part }),
      }));
    });
    if (isShared) this.#encoded.set(id, responses);
    return responses;
  }
}

const NONE = [] as const;
/** The maximum overhead of an event beyond its key-values, in bytes. */
const EVENT_BYTES = 20;

/** Most gRPC clients accept 4 MiB. etcd sends a watcher that is up to date one revision at a time. */
const RESPONSE_BYTES = 1 << 20;

function bytesOf({ kv, prev_kv }: Event): number {
  return EVENT_BYTES + kv.length + (prev_kv?.length ?? 0);
}

/** Groups whole revisions, up to `RESPONSE_BYTES` unless one revision is larger. */
function cutAtRevisions(events: readonly Event[]): (readonly Event[])[] {
  const groups: (readonly Event[])[] = [];
  /** Where the last group and the current revision begin, and the bytes from there on. */
  const group = { start: 0, bytes: 0 };
  let revision = { start: 0, bytes: 0 };
  for (const [at, event] of events.entries()) {
    if (event.revision !== events[revision.start]?.revision) revision = { start: at, bytes: 0 };
    group.bytes += bytesOf(event);
    revision.bytes += bytesOf(event);
    if (group.bytes <= RESPONSE_BYTES || group.start === revision.start) continue;
    groups.push(events.slice(group.start, revision.start));
    Object.assign(group, revision);
  }
  return [...groups, group.start === 0 ? events : events.slice(group.start)];
}

/** The fragments of one response. */
function partsOf(events: readonly Event[], interest: Interest): Event[][] {
  const parts: Event[][] = [];
  let bytes = 0;
  for (const event of events) {
    const more = bytesOf(event);
    if (startsPart(interest, bytes, more)) {
      parts.push([]);
      bytes = 0;
    }
    parts.at(-1)?.push(event);
    bytes += more;
  }
  return parts;
}
