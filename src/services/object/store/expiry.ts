import type { StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { dropEvents, oldestDroppable } from "./events/event-log.ts";
import { TIMED_SINCE } from "./keys.ts";
import type { Expire } from "./protocol.ts";
import { firstExpiry, purgeReceipts } from "./receipts.ts";

/** How many events, and about how many receipts, one command removes. */
const PER_COMMAND = 4_096;

/** Removes the first events and receipts that have expired. From the first such command on, events are stored with their time. */
export function expire(state: StateWriter, [, now, retentionMs]: Expire): void {
  if (state.get(TIMED_SINCE) === undefined) state.put(TIMED_SINCE, now);
  dropEvents(state, now - retentionMs, PER_COMMAND);
  purgeReceipts(state, now, PER_COMMAND);
}

/** The earliest time at which {@link expire} would change the state; null if it never would. */
export function nextExpiry(state: StateReader, retentionMs: number): number | null {
  if (state.get(TIMED_SINCE) === undefined) return 0;
  const next = Math.min(oldestDroppable(state) + retentionMs, firstExpiry(state));
  return Number.isFinite(next) ? next : null;
}
