import { emit, schedule, unschedule } from "flotilla";

/** A lock that expires. Each name has one: `app.FencedLock.get("backup").acquire(10_000)`. */
export default class FencedLock {
  /** The fencing token of the latest holder. It is greater than all earlier ones. */
  token = 0;
  isHeld = false;

  /**
   * Takes the lock, or returns undefined if it is held. Send the token along with everything that you do under the
   * lock, and let the receiver refuse a lower one than it has seen: a paused holder does not know that it has expired.
   */
  acquire(forMs: number): number | undefined {
    if (this.isHeld) return undefined;
    this.isHeld = true;
    this.renew(++this.token, forMs);
    return this.token;
  }

  /** Extends the lock. Returns false if it has expired. */
  renew(token: number, forMs: number): boolean {
    if (!this.isHeld || token !== this.token) return false;
    schedule(this, "release", { in: forMs, key: "expiry" }, token);
    return true;
  }

  release(token: number): boolean {
    if (!this.isHeld || token !== this.token) return false;
    this.isHeld = false;
    unschedule(this, "expiry");
    emit("released"); // those who wait subscribe with `app.FencedLock.events(name)`
    return true;
  }
}
