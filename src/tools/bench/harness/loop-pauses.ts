import { type Clock, sleep } from "../../../base/time/clock.ts";
import { clearInterval, setInterval } from "../../../timers.ts";
import type { Clients } from "./clients.ts";
import { isVirtual } from "./clock.ts";

// Calls that complete without I/O would keep a closed loop's timers from firing, so that the loop would never end.

/** How long the clients may keep the event loop from running timers. */
const MAX_STARVED_MS = 100;

/** When the clients of a closed loop must pause. Dispose of it when they have ended. */
export function pausesOn(clock: Clock): Required<Pick<Clients, "pause">> & Disposable {
  if (isVirtual(clock)) {
    return { pause: (from, now) => (now === from ? sleep(clock, 1) : undefined), [Symbol.dispose]() {} };
  }
  let firedAt = clock.now();
  const timer = setInterval(() => {
    firedAt = clock.now();
  }, MAX_STARVED_MS / 4);
  return {
    pause: (_from, now) => (now - firedAt > MAX_STARVED_MS ? sleep(clock, 0) : undefined),
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
