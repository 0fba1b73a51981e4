import { hashOf } from "../common/ids.ts";
import { positionOf } from "../store/events/positions.ts";
import type { EventPage } from "../store/protocol.ts";

/** The identifiers of an event that users see. */
export interface EventIdentity {
  readonly position: number;
  readonly eventId: string;
}

/** The position and id of an event of a page. One that was stored without an id gets a hash of its content. */
export function identityAt({ first, events, objects, ids, gaps }: EventPage, at: number): EventIdentity {
  const position = positionOf(gaps, first + at);
  return { position, eventId: ids[at] || hashOf(JSON.stringify([position, objects[at], events[at]])) };
}
