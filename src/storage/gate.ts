import { invariant } from "../base/errors/errors.ts";
import { clearInterval, performance, setInterval } from "../timers.ts";

/*
 * The supervisor must be able to end a peer's thread at any time: to inject a crash, or because the state machine never
 * returns. Asking the peer to stop fails in the second case, since a peer in an endless loop reads no message. Calling
 * `terminate()` at once is unsafe, since ending a thread inside a native call of lmdb can abort or hang the process.
 *
 * So a peer holds its gate, a lock in shared memory, during each native call, and the supervisor takes the gate first:
 *
 * 1. The peer enters a commit. The gate goes from `free` to `held`.
 * 2. The supervisor wants to terminate the peer. It marks the gate as `wanted`, and waits.
 * 3. The commit returns. The peer sets the gate to `killed`, and blocks forever instead of continuing.
 * 4. The supervisor terminates the thread.
 *
 * Once the store is open, no user code runs under the gate, so only a native call that hangs, as on a failed disk,
 * makes step 2 time out.
 *
 * Invariant: once the gate is `killed`, the peer is outside lmdb, and never enters it again.
 */

/**
 * The states of a gate.
 *
 * A gate is one word of shared memory. Each incarnation of a peer gets a new one, and once taken it is never released.
 */
export const GateState = {
  /** The peer is not in native code. */
  free: 0,
  /**
   * The peer is in native code. This is the initial state, since loading lmdb and opening the store are native calls
   * too.
   */
  held: 1,
  /** The supervisor has taken the gate. The peer blocks forever when it next enters or leaves native code. */
  killed: 2,
  /**
   * The peer is in native code, and the supervisor is waiting for the gate. The peer hands it over on leaving native
   * code. Without this state, a peer that makes native calls back to back would starve the supervisor.
   */
  wanted: 3,
} as const;

/** Guards the native calls of a store, so that its thread is never terminated during one. */
export interface Gate {
  /** Runs `native`, which must be synchronous and must not call `run` again. Never returns if the gate was taken. */
  run<T>(native: () => T): T;
}

/** The gate of a peer whose thread is starting. The peer already holds it. */
export interface HeldGate extends Gate {
  /**
   * Releases the initial hold. Call it once all native code is loaded and the store is open, or opening has failed.
   * Until then, `run` just calls its argument. Idempotent.
   */
  release(): void;
}

/** A gate that does nothing, for a store in a thread that is never terminated. */
export const noGate: Gate = { run: (native) => native() };

/**
 * Returns the peer's side of the gate `words[index]`, which the peer holds already.
 * @param words a view of a SharedArrayBuffer.
 */
export function heldGate(words: Int32Array, index: number): HeldGate {
  let starting = true;
  return {
    run(native) {
      if (starting) return native();
      enter(words, index);
      try {
        return native();
      } finally {
        leave(words, index);
      }
    },
    release() {
      if (!starting) return;
      starting = false;
      leave(words, index);
    },
  };
}

/**
 * Takes the gate permanently, so that the peer's thread can be terminated. Succeeds if the gate was already taken.
 * @param timeoutMs how long to wait for a peer that is in native code.
 * @returns false on timeout, in which case the peer continues undisturbed.
 */
export async function takeGate(words: Int32Array, index: number, timeoutMs: number): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  // `Atomics.waitAsync` does not keep the event loop alive. A timer does, even if it never fires.
  const alive = setInterval(() => {}, Number.POSITIVE_INFINITY);
  try {
    while (!takeOrRequest(words, index)) {
      const left = deadline - performance.now();
      if (left <= 0) return withdraw(words, index);
      const waiting = Atomics.waitAsync(words, index, GateState.wanted, left);
      if (waiting.async) await waiting.value;
    }
    return true;
  } finally {
    clearInterval(alive);
  }
}

/**
 * A blocking version of {@link takeGate}, for exit listeners, which cannot await.
 * @param deadlineMs the value of `performance.now()` at which to time out. Several gates can share one deadline.
 */
export function takeGateSync(words: Int32Array, index: number, deadlineMs: number): boolean {
  while (!takeOrRequest(words, index)) {
    const left = deadlineMs - performance.now();
    if (left <= 0) return withdraw(words, index);
    Atomics.wait(words, index, GateState.wanted, left);
  }
  return true;
}

function enter(words: Int32Array, index: number): void {
  const found = Atomics.compareExchange(words, index, GateState.free, GateState.held);
  if (found === GateState.free) return;
  invariant(found === GateState.killed, () => `a native call inside another one: the gate is in state ${found}`);
  park(words, index);
}

function leave(words: Int32Array, index: number): void {
  if (Atomics.compareExchange(words, index, GateState.held, GateState.free) === GateState.held) return;
  Atomics.store(words, index, GateState.killed);
  Atomics.notify(words, index);
  park(words, index);
}

function park(words: Int32Array, index: number): never {
  for (;;) Atomics.wait(words, index, GateState.killed);
}

/**
 * Takes the gate if the peer is outside native code. If not, marks the gate as wanted.
 * @returns whether the gate is taken.
 */
export function takeOrRequest(words: Int32Array, index: number): boolean {
  for (;;) {
    const found = Atomics.compareExchange(words, index, GateState.free, GateState.killed);
    if (found === GateState.free || found === GateState.killed) return true;
    if (found === GateState.wanted) return false;
    if (Atomics.compareExchange(words, index, GateState.held, GateState.wanted) === GateState.held) return false;
  }
}

/** Stops waiting for the gate. @returns whether the peer handed it over at the last moment. */
function withdraw(words: Int32Array, index: number): boolean {
  const found = Atomics.compareExchange(words, index, GateState.wanted, GateState.held);
  // Another thread may be waiting for the same gate, and has to mark it as wanted again.
  if (found === GateState.wanted) Atomics.notify(words, index);
  return found === GateState.killed;
}
