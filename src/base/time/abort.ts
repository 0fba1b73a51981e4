import { invalidOption } from "../options/invalid-option.ts";

/** The callbacks of each signal, in the order in which they were added. */
const callbacks = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `callback` when the signal is aborted. A signal gets a single listener however many callbacks it has, because
 * Node warns above ten and an app may use one signal for all its calls.
 * @throws RaftError `ERR_INVALID_OPTION` if `signal` is not an AbortSignal.
 */
export function whenAborted(signal: AbortSignal | undefined, callback: () => void): void {
  if (!signal) return;
  const known = callbacks.get(signal);
  if (known !== undefined) {
    known.add(callback);
    return;
  }
  if (typeof signal.addEventListener !== "function") throw invalidOption("signal", "an AbortSignal", signal);
  callbacks.set(signal, new Set([callback]));
  signal.addEventListener("abort", onAbort, { once: true });
}

/** Undoes `whenAborted`. */
export function forgetAbort(signal: AbortSignal | undefined, callback: () => void): void {
  if (!signal) return;
  const known = callbacks.get(signal);
  if (known?.delete(callback) !== true || known.size > 0) return;
  callbacks.delete(signal);
  signal.removeEventListener("abort", onAbort);
}

/** Runs the signal's callbacks. A callback may remove one that has not run yet. */
function onAbort(this: AbortSignal): void {
  for (const callback of callbacks.get(this) ?? []) callback();
}
