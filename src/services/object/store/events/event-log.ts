import { invariant } from "../../../../base/errors/errors.ts";
import { blindDelete } from "../../../../machine/built-in-writer.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { EVENTS, eventKey, TIMED_SINCE } from "../keys.ts";
import { ERASED_EVENT, type EventPage, type Version } from "../protocol.ts";
import { timelineIn } from "../restore-gaps.ts";
import { consumersIn } from "./consumers.ts";

/** The maximum number of events retained for lagging readers, and their maximum total length in characters. */
export const MAX_EVENTS = 10_000;
export const MAX_LENGTH = 32 << 20;
/** How many more events than it appends a command may drop. A consumer that is removed may leave millions. */
const EXTRA_DROPS = 4_096;
/** The limits of one answer. It has at least one event. */
const PAGE_EVENTS = 256;
const PAGE_LENGTH = 1 << 20;

/** How many events one step of an erasure reads, and how many characters. They are part of the command's meaning. */
const STEP_EVENTS = 1_024;
const STEP_LENGTH = 4 << 20;

/** The numbers of the first and last retained events, and the total length of their texts. */
export type KeptEvents = readonly [first: number, last: number, length: number];

/** What is stored for an event. An empty id means none. It has a time only while events expire; see expiry.ts. */
export type StoredEvent = readonly [object: string, text: string, id?: string, time?: number];

/** Whether the event of an object with this number is erased, although it may still have its text. */
type IsErased = (object: string, number: number) => boolean;

const NONE: KeptEvents = [1, 0, 0];

/**
 * Appends events, and drops the oldest ones that are beyond the limits and that all consumers have handled. The size
 * limit never drops the events being appended.
 * @param commit the id of their commit. It is never reused, and so neither are theirs.
 * @param now the executor's wall clock.
 */
export function appendEvents(state: StateWriter, events: readonly StoredEvent[], commit: Version, now: number): void {
  let [first, last, length] = keptIn(state);
  const before = last;
  const hasIds = timelineIn(state) !== undefined;
  const isTimed = timedSince(state) !== undefined;
  for (const [object, text] of events) {
    const id = hasIds ? `${commit}.${(last - before).toString(36)}` : "";
    const event: StoredEvent = isTimed ? [object, text, id, now] : hasIds ? [object, text, id] : [object, text];
    state.put(eventKey(++last), event);
    length += text.length;
  }
  const droppable = Math.min(first + events.length + EXTRA_DROPS, lastHandled(state, last));
  while (first <= droppable && (last - first >= MAX_EVENTS || (length > MAX_LENGTH && first <= before))) {
    length -= eventAt(state, first)[1].length;
    blindDelete(state, eventKey(first++));
  }
  saveKept(state, [first, last, length]);
}

/** Drops up to `limit` of the oldest events, as far as they are no later than `time` and all consumers have handled them. */
export function dropEvents(state: StateWriter, time: number, limit: number): void {
  let [first, last, length] = keptIn(state);
  const droppable = Math.min(first + limit - 1, lastHandled(state, last));
  for (; first <= droppable; first++) {
    const event = eventAt(state, first);
    if (timeOf(state, event) > time) break;
    length -= event[1].length;
    blindDelete(state, eventKey(first));
  }
  saveKept(state, [first, last, length]);
}

/**
 * Takes a step of removing the texts of the erased events in a range of numbers. They keep their numbers, so positions stay valid.
 * @returns the number at which to continue.
 */
export function eraseEvents(state: StateWriter, [from, to]: readonly [number, number], isErased: IsErased): number {
  let [first, last, length] = keptIn(state);
  let number = Math.max(from, first);
  const end = Math.min(to, number + STEP_EVENTS - 1);
  for (let read = 0; number <= end && read < STEP_LENGTH; number++) {
    const [object, text, ...rest] = eventAt(state, number);
    read += text.length;
    if (text === ERASED_EVENT || !isErased(object, number)) continue;
    state.put(eventKey(number), [object, ERASED_EVENT, ...rest]);
    length -= text.length;
  }
  saveKept(state, [first, last, length]);
  return number;
}

/** The time of the event that {@link dropEvents} would drop first; Infinity if there is none. */
export function oldestDroppable(state: StateReader): number {
  const [first, last] = keptIn(state);
  return first > lastHandled(state, last) ? Number.POSITIVE_INFINITY : timeOf(state, eventAt(state, first));
}

/** The next events after a number, or the first that are kept. Without a number, none. */
export function readEventPage(state: StateReader, after: number | undefined, isErased?: IsErased): EventPage {
  const [oldest, last] = keptIn(state);
  const first = Math.max((after ?? last) + 1, oldest);
  const events: string[] = [];
  const objects: string[] = [];
  const ids: string[] = [];
  const times: (number | null)[] = [];
  const since = timedSince(state) ?? null;
  for (let length = 0; first + events.length <= last && events.length < PAGE_EVENTS && length < PAGE_LENGTH;) {
    const [object, text, id = "", time = since] = eventAt(state, first + events.length);
    events.push(isErased?.(object, first + events.length) ? ERASED_EVENT : text);
    objects.push(object);
    ids.push(id);
    times.push(time);
    length += text.length;
  }
  const page = { first, events, objects, ids, last, gaps: timelineIn(state)?.[1] ?? [] };
  return times.some((time) => time !== null) ? { ...page, times } : page;
}

export function keptIn(state: StateReader): KeptEvents {
  return (state.get(EVENTS) as KeptEvents | undefined) ?? NONE;
}

function saveKept(state: StateWriter, kept: KeptEvents): void {
  invariant(kept[0] <= kept[1] + 1, () => `events up to ${kept[0] - 1} are dropped, but the last is ${kept[1]}`);
  state.put(EVENTS, kept);
}

/** The number up to which all consumers have handled the events. */
function lastHandled(state: StateReader, last: number): number {
  return Math.min(last, ...consumersIn(state).map(({ position }) => position));
}

function timedSince(state: StateReader): number | undefined {
  return state.get(TIMED_SINCE) as number | undefined;
}

/** An event from before the first sweep counts from that sweep, so it never expires early. */
function timeOf(state: StateReader, event: StoredEvent): number {
  return event[3] ?? timedSince(state) ?? Number.POSITIVE_INFINITY;
}

function eventAt(state: StateReader, number: number): StoredEvent {
  return state.get(eventKey(number)) as StoredEvent;
}
