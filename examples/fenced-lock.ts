/** Locks that expire. Each has a fencing token, which is greater than all earlier ones. */
export default class FencedLock {
  locks = new Map<string, { readonly token: number; readonly until: number }>();
  lastToken = 0;

  /**
   * Takes the lock, or returns undefined if it is held. Send the token along with everything that you do under the lock, and let
   * the receiver refuse a token that is lower than one it has seen: a holder that was paused does not know that its lock has expired.
   */
  acquire(name: string, forMs: number): number | undefined {
    const now = Date.now();
    if ((this.locks.get(name)?.until ?? 0) > now) return undefined;
    this.lastToken++;
    this.locks.set(name, { token: this.lastToken, until: now + forMs });
    return this.lastToken;
  }

  /** Extends the lock. Returns false if it has expired. */
  renew(name: string, token: number, forMs: number): boolean {
    const lock = this.locks.get(name);
    if (lock?.token !== token || lock.until <= Date.now()) return false;
    this.locks.set(name, { token, until: Date.now() + forMs });
    return true;
  }

  release(name: string, token: number): boolean {
    return this.locks.get(name)?.token === token && this.locks.delete(name);
  }
}
