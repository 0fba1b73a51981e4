import { GateState, takeGateSync, takeOrRequest } from "../../storage/gate.ts";
import { performance } from "../../timers.ts";

/**
 * The gates of all peer threads of a supervisor, in shared memory; see storage/gate.ts. Word 0 says whether the
 * supervisor is closing, and word 1 counts the gates handed out. Each start of a peer gets the next gate. Gates are
 * never reused, so a gate that was taken to terminate one thread cannot block another.
 */
const CLOSING = 0;
const COUNT = 1;
const FIRST = 2;

/** Enough for a peer that dies every second for three days. The OS backs only the used part of this megabyte. */
const WORDS = 1 << 18;

/**
 * How long a thread may hold its gate before it counts as wedged. A write to a busy disk can take seconds, and so can a
 * start on a busy machine.
 */
export const GATE_TIMEOUT_MS = 10_000;

export function createGates(): SharedArrayBuffer {
  return new SharedArrayBuffer(WORDS * Int32Array.BYTES_PER_ELEMENT);
}

/** The next gate, which the new thread already holds. Undefined if the supervisor is closing or has used all gates. */
export function nextGate(gates: Int32Array): number | undefined {
  if (Atomics.load(gates, CLOSING) !== 0) return undefined;
  const gate = FIRST + Atomics.add(gates, COUNT, 1);
  if (gate >= gates.length) return undefined;
  Atomics.store(gates, gate, GateState.held);
  // The exiting thread calls `closeGates` before it reads the count, so either this check sees the flag or that thread
  // sees this gate.
  return Atomics.load(gates, CLOSING) === 0 ? gate : undefined;
}

/** Stops handing out gates, so that no more peers can start. */
export function closeGates(gates: Int32Array): void {
  Atomics.store(gates, CLOSING, 1);
}

/** Marks the gate of an exited thread as taken, so that nothing waits for it. */
export function retireGate(gates: Int32Array, gate: number): void {
  Atomics.store(gates, gate, GateState.killed);
  Atomics.notify(gates, gate);
}

const guarded = new Set<Int32Array>();

/**
 * Takes all gates when this thread exits, so that no peer is terminated in native code, which could hang or abort the
 * process. A thread has one exit listener for all its supervisors. The wait is limited, so a wedged peer can still hang
 * the exit. The listener does not run if the app calls `terminate()` on a worker thread that holds a supervisor.
 * @returns a function that removes the guard.
 */
export function guardExit(gates: Int32Array): () => void {
  if (guarded.size === 0) process.on("exit", takeAllGates);
  guarded.add(gates);
  return () => {
    guarded.delete(gates);
    if (guarded.size === 0) process.off("exit", takeAllGates);
  };
}

/** Requests all gates before it waits for any, so that a wedged peer does not use up the time of the others. */
function takeAllGates(): void {
  const deadline = performance.now() + GATE_TIMEOUT_MS;
  const held: [gates: Int32Array, gate: number][] = [];
  for (const gates of guarded) {
    closeGates(gates);
    const end = Math.min(FIRST + Atomics.load(gates, COUNT), gates.length);
    for (let gate = FIRST; gate < end; gate++) if (!takeOrRequest(gates, gate)) held.push([gates, gate]);
  }
  for (const [gates, gate] of held) takeGateSync(gates, gate, deadline);
}
