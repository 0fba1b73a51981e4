import { AsyncLocalStorage } from "node:async_hooks";
import { decodeWithin } from "../../machine/codec/codec.ts";
import type { Call } from "./call.ts";

/** Receives a copy of a command as it is proposed, and a promise that settles as its call does. */
export type CommandObserver = (command: unknown, result: Promise<void>) => void;

const observers = new AsyncLocalStorage<{ observer: CommandObserver | undefined }>();
/** The number of pending calls of {@link observeCommands}. The storage slows all promises, so it is off without one. */
let observing = 0;

/** Runs `propose`, and reports the commands that it proposes until it settles, but not those of concurrent callers. */
export async function observeCommands(observer: CommandObserver, propose: () => Promise<unknown>): Promise<void> {
  const context: { observer: CommandObserver | undefined } = { observer };
  observing++;
  try {
    await observers.run(context, propose);
  } finally {
    // A timer that `propose` has started keeps the context.
    context.observer = undefined;
    if (--observing === 0) observers.disable();
  }
}

/**
 * Reports a command to the observer of its caller, if there is one.
 * @param headerBytes how many bytes of the call's data precede the command.
 * @returns the call, which must not have been submitted yet.
 */
export function observed(call: Call, headerBytes = 0): Call {
  const observer = observing === 0 ? undefined : observers.getStore()?.observer;
  if (observer !== undefined) report(observer, call, headerBytes);
  return call;
}

function report(observer: CommandObserver, call: Call, headerBytes: number): void {
  const { data, resolve, reject } = call;
  const result = new Promise<void>((succeed, fail) => {
    call.resolve = (value, index) => {
      succeed();
      resolve?.(value, index);
    };
    call.reject = (error) => {
      fail(error);
      reject?.(error);
    };
  });
  observer(decodeWithin(data.bytes, data.start + headerBytes, data.end), result);
}
