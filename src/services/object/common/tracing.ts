import { tracingChannel } from "node:diagnostics_channel";

/** The message on the channels of `tracingChannel("flotilla:object")`, which add `result` or `error`. */
export type ObjectDiagnostic = { readonly result?: unknown; readonly error?: unknown } & (
  | { readonly kind: "call" | "timer"; readonly class: string; readonly id: string; readonly method: string }
  | { readonly kind: "task"; readonly queue: string; readonly key: string; readonly attempt: number }
);

const channel = tracingChannel<ObjectDiagnostic>("flotilla:object");

export function isTraced(): boolean {
  return channel.hasSubscribers;
}

export function tracePromise<Result>(message: ObjectDiagnostic, work: () => Promise<Result>): Promise<Result> {
  return isTraced() ? channel.tracePromise(work, message) : work();
}

export function traceSync<Result>(message: ObjectDiagnostic, work: () => Result): Result {
  return isTraced() ? channel.traceSync(work, message) : work();
}
