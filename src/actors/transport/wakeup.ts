import { performance } from "../../timers.ts";

/*
 * An idle peer sleeps in `Atomics.wait`, since waking a thread that way is four times as fast as waking its event loop
 * to read a port. The obvious protocol, "sleep if the inbox is empty, and notify after each send", loses wake-ups:
 *
 * 1. The peer drains its inbox, and finds it empty.
 * 2. A sender enqueues a message, and notifies. Nobody is waiting yet.
 * 3. The peer sleeps, and the message waits for the peer's next timer.
 *
 * So each peer has a counter. A sender enqueues, and then increments the counter. The peer reads the counter, then
 * drains its inbox, and sleeps only if the counter still has that value, which `Atomics.wait` checks atomically.
 *
 * Invariant: a message for which `wake` is called is either seen by the drain, or prevents or ends the sleep after it.
 */

/** Wakes a peer's thread after a message was queued for it. @param wakeups one shared counter per peer. */
export function wake(wakeups: Int32Array, peer: number): void {
  Atomics.add(wakeups, peer, 1);
  Atomics.notify(wakeups, peer);
}

/** The number of wake-ups so far. Read it before draining the inbox, and pass it to {@link sleep}. */
export function wakeupCount(wakeups: Int32Array, peer: number): number {
  return Atomics.load(wakeups, peer);
}

/**
 * Sleeps until woken, for at most `ms` milliseconds. Returns at once if a wake-up has arrived since `count` was read.
 */
export function sleep(wakeups: Int32Array, peer: number, count: number, ms: number): void {
  if (ms > 0) Atomics.wait(wakeups, peer, count, ms);
}

/** Like {@link sleep}, but busy-waits: waking a sleeping thread takes longer than answering a query. */
export function spin(wakeups: Int32Array, peer: number, count: number, ms: number): void {
  const until = performance.now() + ms;
  while (Atomics.load(wakeups, peer) === count && performance.now() < until);
}
