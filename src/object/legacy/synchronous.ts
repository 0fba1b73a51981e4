import { promiseHooks } from "node:v8";
import { Misuse } from "./misuse.ts";

// A method has to do all of its work before it returns: what comes later would come at another moment on each peer.

/** Functions that call others later. */
const LATER = ["setTimeout", "setInterval", "setImmediate", "queueMicrotask", "fetch"] as const;

const LATE =
  "it has to do all of its work before it returns. Do what takes time in the app, and pass the result to the method";

let isDone = false;
let isCalling = false;
/** The promises that the present call has made. */
const made: Promise<unknown>[] = [];

/** Makes this thread notice when a method leaves work for later. */
export function watchForLater(): void {
  if (isDone) return;
  isDone = true;
  promiseHooks.onInit((promise) => {
    if (isCalling) made.push(promise);
  });
  for (const name of LATER) refuseInCalls(globalThis, name);
  refuseInCalls(process, "nextTick");
}

function refuseInCalls<Owner extends object>(owner: Owner, name: keyof Owner & string): void {
  const value = new Proxy(owner[name] as () => unknown, {
    apply: (real, self, given) => {
      if (isCalling) throw new Misuse(`${name} in a method: ${LATE}`);
      return Reflect.apply(real, self, given);
    },
  });
  Object.defineProperty(owner, name, { value, configurable: true, writable: true });
}

/** Calls a method. @throws TypeError if it has made a promise, and what it throws */
export function callNow<Given, Result>(call: (given: Given) => Result, given: Given): Result {
  isCalling = true;
  try {
    const result = call(given);
    if (made.length === 0) return result;
  } catch (error) {
    if (made.length === 0) throw error;
  } finally {
    isCalling = false;
  }
  // Nobody waits for them, and a rejection that nobody handles would end the peer.
  for (const promise of made.splice(0)) promise.catch(() => {});
  throw new Misuse(`a promise in a method: ${LATE}`);
}
