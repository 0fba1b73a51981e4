/**
 * The states of the `pause()` fault, one word of shared memory per peer. A frozen peer's thread blocks between two loop
 * iterations. Messages queue up and timers expire, and it handles both when it is thawed. The state is not sent as a
 * message, because a frozen thread reads none.
 */
const RUNNING = 0;
const REQUESTED = 1;
const FROZEN = 2;

/**
 * Blocks while the peer is paused. The peer's thread calls this at the start of each loop iteration.
 * @returns whether it was paused.
 */
export function freezeIfAsked(words: Int32Array, peer: number): boolean {
  if (Atomics.load(words, peer) === RUNNING) return false;
  Atomics.compareExchange(words, peer, REQUESTED, FROZEN);
  Atomics.wait(words, peer, FROZEN);
  return true;
}

/** Requests a pause, which takes effect at the start of the peer's next loop iteration. Wake the peer afterwards. */
export function askToFreeze(words: Int32Array, peer: number): void {
  Atomics.compareExchange(words, peer, RUNNING, REQUESTED);
}

export function isFrozen(words: Int32Array, peer: number): boolean {
  return Atomics.load(words, peer) === FROZEN;
}

/** Ends a pause, or withdraws the request for one. */
export function thaw(words: Int32Array, peer: number): void {
  Atomics.store(words, peer, RUNNING);
  Atomics.notify(words, peer);
}
