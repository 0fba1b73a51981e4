/** How many requests a client may make at once, and how long it takes until it may make one more. */
const BURST = 10;
const EVERY_MS = 1_000;

/** Limits how often each client may do something. */
export default class RateLimiter {
  /** Until when each client has used up its requests. The least recently seen client comes first. */
  used = new Map<string, number>();

  /** Counts a request. Returns 0 if it is allowed, or how many milliseconds the client has to wait. */
  take(client: string): number {
    const now = Date.now();
    const until = Math.max(now, this.used.get(client) ?? 0) + EVERY_MS;
    const waitMs = until - now - BURST * EVERY_MS;
    if (waitMs > 0) return waitMs;
    this.used.delete(client);
    this.used.set(client, until);
    for (const [other, end] of this.used) {
      if (end > now) break;
      this.used.delete(other);
    }
    return 0;
  }
}
