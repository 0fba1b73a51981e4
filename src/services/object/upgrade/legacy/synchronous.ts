import { promiseHooks } from "node:v8";
import { Misuse } from "../../../../encoding/values/refusal.ts";

// A method must do all of its work before it returns: deferred work would run at a different time on each peer.

/** Functions that defer work. */
const DEFERRING = ["setTimeout", "setInterval", "setImmediate", "queueMicrotask", "fetch"] as const;

const LATE =
  "it has to do all of its work before it returns. Do what takes time in the app, and pass the result to the method";

let isInstalled = false;
let isCalling = false;
/** The promises that the current call has created. */
const created: Promise<unknown>[] = [];

/** Makes this thread detect methods that defer work. */
export function detectDeferredWork(): void {
  if (isInstalled) return;
  isInstalled = true;
  promiseHooks.onInit((promise) => {
    if (isCalling) created.push(promise);
  });
  for (const name of DEFERRING) refuseInCalls(globalThis, name);
  refuseInCalls(process, "nextTick");
}

function refuseInCalls<Owner extends object>(owner: Owner, name: keyof Owner & string): void {
  const value = new Proxy(owner[name] as () => unknown, {
    apply: (real, self, args) => {
      if (isCalling) throw new Misuse(`${name} in a method: ${LATE}`);
      return Reflect.apply(real, self, args);
    },
  });
  Object.defineProperty(owner, name, { value, configurable: true, writable: true });
}

/**
 * Calls a method.
 * @throws TypeError if it created a promise; whatever it throws.
 */
export function callNow<Input, Result>(call: (input: Input) => Result, input: Input): Result {
  isCalling = true;
  try {
    const result = call(input);
    if (created.length === 0) return result;
  } catch (error) {
    if (created.length === 0) throw error;
  } finally {
    isCalling = false;
  }
  // Nothing awaits them, and an unhandled rejection would crash the peer.
  for (const promise of created.splice(0)) promise.catch(() => {});
  throw new Misuse(`a promise in a method: ${LATE}`);
}
