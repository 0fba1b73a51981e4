import { everyTick } from "../../base/time/ticks.ts";

// A peer's thread shows its progress in one word of shared memory. The word is odd while the thread waits for other
// threads, and each stretch of work has a new even value, beginning with 0 for the start.

export function markWorking(progress: Int32Array): void {
  progress[0] = ((progress[0] as number) | 1) + 1;
}

export function markWaiting(progress: Int32Array): void {
  progress[0] = (progress[0] as number) | 1;
}

/**
 * Detects that a peer may be blocked on its disk, in whichever call. Samples once a second.
 * @param onSuspect called whenever two samples in a row find the same stretch of work, which may only be long.
 * @returns a function that stops the watchdog.
 */
export function watchPeerProgress(progress: Int32Array, onSuspect: () => void): () => void {
  let seen: number | undefined;
  return everyTick(1_000, () => {
    const now = Atomics.load(progress, 0);
    if (now === seen && now % 2 === 0) onSuspect();
    seen = now;
  });
}
