/**
 * Wakes a peer's thread after a message was posted to one of its ports.
 *
 * The bells are shared memory with one word for each peer, on which the peer's thread sleeps. This wakes it in a
 * quarter of the time that the event loop takes to wake up and read a port. No message is overlooked: the sender posts
 * first and then rings, and the peer reads its word first, then its ports, and then sleeps only if the word is still
 * the same.
 */
export function wake(wakeups: Int32Array, peer: number): void {
  Atomics.add(wakeups, peer, 1);
  Atomics.notify(wakeups, peer);
}

/** The number of times the bell has rung. Read it before the ports, and pass it to {@link sleep}. */
export function wakeupCount(wakeups: Int32Array, peer: number): number {
  return Atomics.load(wakeups, peer);
}

/** Sleeps for up to `ms` milliseconds, until the bell rings. Returns at once if it has rung since `heard` was read. */
export function sleep(wakeups: Int32Array, peer: number, heard: number, ms: number): void {
  if (ms > 0) Atomics.wait(wakeups, peer, heard, ms);
}
