import type { StateReader, StateWriter } from "../../machine/state-machine.ts";
import { EVENTS, eventKey } from "./keys.ts";
import type { EventPage } from "./protocol.ts";

/** The maximum number of events retained for lagging readers, and their maximum total length in characters. */
const MAX_EVENTS = 10_000;
const MAX_LENGTH = 32 << 20;
/** The limits of one answer. It has at least one event. */
const PAGE_EVENTS = 256;
const PAGE_LENGTH = 1 << 20;

/** The positions of the first and last retained events, and the total length of their texts. */
export type KeptEvents = readonly [first: number, last: number, length: number];

/** What is stored for an event. */
export type StoredEvent = readonly [object: string, text: string];

const NONE: KeptEvents = [1, 0, 0];

/** Appends events, and drops the oldest ones beyond the limits. The size limit never drops the events being appended. */
export function appendEvents(state: StateWriter, object: string, texts: readonly string[]): void {
  if (texts.length === 0) return;
  let [first, last, length] = keptIn(state);
  const before = last;
  for (const text of texts) {
    state.put(eventKey(++last), [object, text] satisfies StoredEvent);
    length += text.length;
  }
  while (last - first >= MAX_EVENTS || (length > MAX_LENGTH && first <= before)) {
    length -= textAt(state, first).length;
    state.delete(eventKey(first++));
  }
  state.put(EVENTS, [first, last, length] satisfies KeptEvents);
}

/** The next events after a position, or the first that are kept. Without a position, none. */
export function readEventPage(state: StateReader, after: number | undefined): EventPage {
  const [oldest, last] = keptIn(state);
  const first = Math.max((after ?? last) + 1, oldest);
  const events: string[] = [];
  for (let length = 0; first + events.length <= last && events.length < PAGE_EVENTS && length < PAGE_LENGTH; ) {
    const text = textAt(state, first + events.length);
    events.push(text);
    length += text.length;
  }
  return { first, events, last };
}

function keptIn(state: StateReader): KeptEvents {
  return (state.get(EVENTS) as KeptEvents | undefined) ?? NONE;
}

function textAt(state: StateReader, position: number): string {
  return (state.get(eventKey(position)) as StoredEvent)[1];
}
