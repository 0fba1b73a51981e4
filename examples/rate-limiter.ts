import { deleteObject, schedule } from "flotilla";

/** How many requests a client may make at once, and how long it takes until it may make one more. */
const BURST = 10;
const EVERY_MS = 1_000;

/** Limits how often a client may do something. Each client has one: `app.RateLimiter.get(client).take()`. */
export default class RateLimiter {
  /** Until when the client has used up its requests. */
  usedUntil = 0;

  /** Counts a request. Returns 0 if it is allowed, or how many milliseconds the client has to wait. */
  take(): number {
    const now = Date.now();
    const until = Math.max(now, this.usedUntil) + EVERY_MS;
    const waitMs = until - now - BURST * EVERY_MS;
    if (waitMs > 0) return waitMs;
    this.usedUntil = until;
    schedule(this, "forget", { at: until, key: "forget" }); // replaces the earlier timer
    return 0;
  }

  /** An idle client takes no space. */
  forget(): void {
    deleteObject(this);
  }
}
