import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";
import { EMPTY, fieldBytes } from "../proto/protobuf-fields.ts";
import { after, type Version } from "./key-history.ts";
import { isWithin } from "./key-index.ts";
import { ANSWER_BYTES } from "./results.ts";
import { type Found, MAX_BYTES, MAX_VERSIONS, recordOf, recordsFrom } from "./versions.ts";
import type { View } from "./view.ts";

/*
 * The history as events, for watchers. Each query reads a bounded part of it. A revision that exceeds the bound is
 * "long": it is measured by `eventSizes`, and then read by `eventsPage`.
 *
 * The queries read everything that has not been purged. It is the member that refuses a watch from before the last
 * compaction.
 */

type WatchRequest = Message<"WatchCreateRequest">;

/**
 * The events of whole revisions, from the start revision on. The header's revision is the last one that the response
 * covers. There are no events if `fragment` is set, which means that the first revision is long, or if
 * `compact_revision` is, which means that they were purged. For start revision 0, the response reports only the last
 * compaction.
 */
export function changes(view: View, request: WatchRequest): Fields<"WatchResponse"> {
  const { start_revision, prev_kv } = request;
  const { index } = view;
  const current = { header: { revision: index.revision } };
  if (start_revision > index.revision) return current;
  if (start_revision === 0) return { ...current, compact_revision: index.compacted };
  if (start_revision < index.purged)
    return { header: { revision: index.purged - 1 }, compact_revision: index.compacted };
  const events: Fields<"Event">[] = [];
  const step = new Step(FEW.versions);
  /** The revision that is being read, and the number of events before it. */
  let revision = start_revision;
  let complete = 0;
  for (const found of versionsFrom(view, start_revision)) {
    const [version] = found;
    if (version.mod_revision > revision) {
      revision = version.mod_revision;
      complete = events.length;
    }
    if (step.isFull) {
      return {
        header: { revision: revision - 1 },
        events: events.slice(0, complete),
        fragment: revision === start_revision,
      };
    }
    const isWanted = isWithin(version.key, request);
    const before = isWanted && prev_kv ? previous(view, version) : undefined;
    if (isWanted) events.push(eventOf(view, found, before));
    step.add(version, isWanted ? eventBytes(version, before) : 0);
  }
  return { ...current, events };
}

/**
 * The lengths of the next events of a long revision, and the request for the rest. It reads no previous values.
 * @throws EtcdError if the revision was purged.
 */
export function eventSizes(view: View, request: Message<"EventsRequest">): Fields<"EventSizesResponse"> {
  const watch = request.watch as WatchRequest;
  if (watch.start_revision < view.index.purged) throw refusal("compacted");
  const events: Fields<"EventSize">[] = [];
  const step = new Step();
  for (const [version] of versionsFrom(view, watch.start_revision, request)) {
    const { key, mod_revision, record, place } = version;
    if (mod_revision > watch.start_revision) break;
    if (step.isFull) return { events, next: encode("EventsRequest", { watch, record, place }) };
    step.add(version, 0);
    if (!isWithin(key, watch)) continue;
    const bytes = eventBytes(version, undefined);
    const bytes_with_prev_kv = watch.prev_kv ? eventBytes(version, previous(view, version)) : bytes;
    events.push({ type: typeOf(version), key, bytes, bytes_with_prev_kv, record, place });
  }
  return { events };
}

/**
 * The next events of a long revision as fields of a WatchResponse, and the request for the rest. The request's `bytes`
 * is the length still to be read.
 * @throws EtcdError if the revision or the previous values were purged.
 */
export function eventsPage(view: View, request: Message<"EventsRequest">): Fields<"PageResponse"> {
  const watch = request.watch as WatchRequest;
  if (watch.start_revision - (watch.prev_kv ? 1 : 0) < view.index.purged) throw refusal("compacted");
  const events: Fields<"Event">[] = [];
  const step = new Step();
  let next: Uint8Array = EMPTY;
  for (const found of versionsFrom(view, watch.start_revision, request)) {
    const [version] = found;
    const bytes = request.bytes - step.answerBytes;
    if (bytes <= 0) break;
    if (step.isFull) {
      next = encode("EventsRequest", { watch, record: version.record, place: version.place, bytes });
      break;
    }
    const isWanted = isWithin(version.key, watch) && passes(typeOf(version), watch);
    const before = isWanted && watch.prev_kv ? previous(view, version) : undefined;
    if (isWanted) events.push(eventOf(view, found, before));
    step.add(version, isWanted ? eventBytes(version, before) : 0);
  }
  return { data: encode("WatchResponse", { events }), next };
}

/** Whether events of a type pass a watcher's filters. */
export function passes(type: Message<"Event">["type"], { filters }: Pick<WatchRequest, "filters">): boolean {
  return !filters.includes(type === "PUT" ? "NOPUT" : "NODELETE");
}

/**
 * A step includes a few versions even if they are large, up to this size: etcd's clients expect the history in one
 * response. `watch/batch.ts` cuts a step for a watcher that is up to date.
 */
const FEW = { versions: 16, bytes: 16 << 20 } as const;

/** How much one query has read, and the size of its response. */
class Step {
  answerBytes = 0;
  #versions = 0;
  #readBytes = 0;
  readonly #least: number;

  constructor(leastVersions = 0) {
    this.#least = leastVersions;
  }

  get isFull(): boolean {
    if (this.#versions < this.#least && this.answerBytes < FEW.bytes) return false;
    return this.#versions >= MAX_VERSIONS || this.#readBytes >= MAX_BYTES || this.answerBytes >= ANSWER_BYTES;
  }

  add({ bytes }: Version, answerBytes: number): void {
    this.#versions++;
    this.#readBytes += bytes;
    this.answerBytes += answerBytes;
  }
}

/** The versions from a revision on, or from a place within it. */
function* versionsFrom({ state }: View, revision: number, { record = "", place = 0 } = {}): Generator<Found> {
  for (const [key, versions] of recordsFrom(state, record || recordOf(revision))) {
    for (const found of versions) {
      if (found[0].mod_revision >= revision && (key !== record || found[0].place >= place)) yield found;
    }
  }
}

/** The version that this one replaced, unless a purge may have removed it. */
function previous({ index }: View, { key, mod_revision }: Version): Version | undefined {
  return mod_revision > index.purged ? index.at(key, after(mod_revision - 1)) : undefined;
}

function typeOf({ version }: Version): Message<"Event">["type"] {
  return version === 0 ? "DELETE" : "PUT";
}

function eventOf(view: View, [version, kv]: Found, before: Version | undefined): Fields<"Event"> {
  return { type: typeOf(version), kv, prev_kv: before && view.message(before) };
}

/** The length of an event as a field of a WatchResponse. The type PUT is the default, and takes no bytes. */
function eventBytes(version: Version, before: Version | undefined): number {
  const type = version.version === 0 ? 2 : 0;
  return fieldBytes(type + fieldBytes(version.bytes) + (before === undefined ? 0 : fieldBytes(before.bytes)));
}
