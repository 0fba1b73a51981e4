import { inspect } from "node:util";
import { RaftError } from "../../base/errors.ts";

/** The functions to call when a signal is aborted, in the order in which they were added. */
const acts = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `act` when the signal is aborted. A signal gets one listener, however many calls wait for it: Node warns of more than ten,
 * and an app may well use one signal for all its calls.
 * @throws RaftError `ERR_INVALID_OPTION` if it is not an AbortSignal.
 */
export function whenAborted(signal: AbortSignal | undefined, act: () => void): void {
  if (!signal) return;
  const known = acts.get(signal);
  if (known !== undefined) {
    known.add(act);
    return;
  }
  if (typeof signal.addEventListener !== "function") {
    throw new RaftError("ERR_INVALID_OPTION", `signal: expected an AbortSignal, got ${inspect(signal)}`);
  }
  acts.set(signal, new Set([act]));
  signal.addEventListener("abort", onAbort, { once: true });
}

/** Undoes `whenAborted`. */
export function forgetAbort(signal: AbortSignal | undefined, act: () => void): void {
  if (!signal) return;
  const known = acts.get(signal);
  if (known?.delete(act) !== true || known.size > 0) return;
  acts.delete(signal);
  signal.removeEventListener("abort", onAbort);
}

/** Calls the functions of the signal. One of them may remove another that was not called yet. */
function onAbort(this: AbortSignal): void {
  for (const act of acts.get(this) ?? []) act();
}
