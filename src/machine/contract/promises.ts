import { inspect, types } from "node:util";

// Every method of a state machine is synchronous. A replica cannot wait for one, since its loop seldom yields.

/** Whether a value is a promise, of any library. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === "function";
}

/** Whether a method has returned a promise. If so, its rejection is ignored, since it would terminate the thread. */
export function dropPromise(result: unknown): boolean {
  if (!isThenable(result)) return false;
  Promise.resolve(result).catch(() => undefined);
  return true;
}

export function promiseMessage(method: string): string {
  return `${method} of the state machine returned a promise: it must be synchronous`;
}

/** @throws TypeError if a method has returned a promise. */
export function refusePromise(result: unknown, method: string): void {
  if (dropPromise(result)) throw new TypeError(promiseMessage(method));
}

/**
 * Like {@link refusePromise}, but accepts a promise that is fulfilled already, as that of an `async` method without an
 * `await` is.
 */
export function refuseUnfinished(result: unknown, method: string): void {
  if (!dropPromise(result)) return;
  if (!types.isPromise(result)) throw new TypeError(promiseMessage(method));
  // Only `inspect` can read the state of a promise synchronously.
  const text = inspect(result, { depth: 1, colors: false, customInspect: false, sorted: false });
  const [, state, reason] = /^[^{]*\{\s*<(pending|rejected)>(.*)/.exec(text) ?? [];
  if (state === "pending") throw new TypeError(promiseMessage(method));
  if (state === "rejected") throw new TypeError(`${method} of the state machine returned a rejected promise:${reason}`);
}
