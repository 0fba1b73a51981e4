import { isSinceThirdEdition } from "../release/edition.ts";
import { isNewCommandRunning } from "./command-clock.ts";

// Calls whose effect outlasts a command, but is in no snapshot. A command of an earlier edition may make them, since
// its client may have been told that it succeeded.

/** Enough for any key or id. Only a pool asks for more. */
const MAX_RANDOM_BYTES = 256;

/** The functions that {@link refuseTimer} refuses. */
export const TIMERS = ["setTimeout", "setInterval"];

function isRefusing(): boolean {
  return isNewCommandRunning() && isSinceThirdEdition();
}

/** @throws Error if a command calls a function of this name, and it is one of {@link TIMERS}. */
export function refuseTimer(name: string): void {
  if (!isRefusing() || !TIMERS.includes(name)) return;
  throw new Error(
    `${name} cannot be used in a command, since each peer would run it at another point of the log, and a restart loses it: ` +
      "store a deadline in the state, and compare it with Date.now() in later commands and queries",
  );
}

/** @throws Error if a command asks for so many random bytes at once that it fills a pool. */
export function refusePool(view: ArrayBufferView): void {
  if (view.byteLength <= MAX_RANDOM_BYTES || !isRefusing()) return;
  throw new Error(
    `a command may draw at most ${MAX_RANDOM_BYTES} random bytes at once, got ${view.byteLength}. A library such as nanoid ` +
      "keeps the rest for later commands, so a restarted peer would draw other ids: use crypto.randomUUID(), or " +
      "crypto.getRandomValues() with smaller arrays",
  );
}
