import { erase } from "../../machine/erase.ts";
import type { StateReader, StateWriter } from "../../machine/state-machine.ts";
import { consumersIn } from "./consumers.ts";
import { historyIn } from "./history.ts";
import { EVENTS, eventKey } from "./keys.ts";
import type { EventPage, Version } from "./protocol.ts";

/** The maximum number of events retained for lagging readers, and their maximum total length in characters. */
export const MAX_EVENTS = 10_000;
export const MAX_LENGTH = 32 << 20;
/** How many more events than it appends a command may drop. A consumer that is removed may leave millions. */
const EXTRA_DROPS = 4_096;
/** The limits of one answer. It has at least one event. */
const PAGE_EVENTS = 256;
const PAGE_LENGTH = 1 << 20;

/** The numbers of the first and last retained events, and the total length of their texts. */
export type KeptEvents = readonly [first: number, last: number, length: number];

/** What is stored for an event. */
export type StoredEvent = readonly [object: string, text: string, id?: string];

const NONE: KeptEvents = [1, 0, 0];

/**
 * Appends events, and drops the oldest ones that are beyond the limits and that all consumers have handled. The size
 * limit never drops the events being appended.
 * @param commit the id of their commit. It is never reused, and so neither are theirs.
 */
export function appendEvents(state: StateWriter, events: readonly StoredEvent[], commit: Version): void {
  let [first, last, length] = keptIn(state);
  const before = last;
  const hasIds = historyIn(state) !== undefined;
  for (const [object, text] of events) {
    const event: StoredEvent = hasIds ? [object, text, `${commit}.${(last - before).toString(36)}`] : [object, text];
    state.put(eventKey(++last), event);
    length += text.length;
  }
  const droppable = Math.min(
    first + events.length + EXTRA_DROPS,
    ...consumersIn(state).map(({ position }) => position),
  );
  while (first <= droppable && (last - first >= MAX_EVENTS || (length > MAX_LENGTH && first <= before))) {
    length -= eventAt(state, first)[1].length;
    erase(state, eventKey(first++));
  }
  state.put(EVENTS, [first, last, length] satisfies KeptEvents);
}

/** The next events after a number, or the first that are kept. Without a number, none. */
export function readEventPage(state: StateReader, after: number | undefined): EventPage {
  const [oldest, last] = keptIn(state);
  const first = Math.max((after ?? last) + 1, oldest);
  const events: string[] = [];
  const objects: string[] = [];
  const ids: string[] = [];
  for (let length = 0; first + events.length <= last && events.length < PAGE_EVENTS && length < PAGE_LENGTH; ) {
    const [object, text, id = ""] = eventAt(state, first + events.length);
    events.push(text);
    objects.push(object);
    ids.push(id);
    length += text.length;
  }
  return { first, events, objects, ids, last, gaps: historyIn(state)?.[1] ?? [] };
}

export function keptIn(state: StateReader): KeptEvents {
  return (state.get(EVENTS) as KeptEvents | undefined) ?? NONE;
}

function eventAt(state: StateReader, number: number): StoredEvent {
  return state.get(eventKey(number)) as StoredEvent;
}
