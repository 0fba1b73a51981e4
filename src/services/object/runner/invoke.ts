import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { deserialize, serialize } from "../../../encoding/values/copy.ts";
import { Misuse } from "../../../encoding/values/refusal.ts";
import type { Method } from "../classes/class-definition.ts";
import type { Invocation, Outcome } from "./runner.ts";

// How values enter and leave a method.

const SYNCHRONOUS =
  "a method must finish its work before it returns: await in the app, and pass the result to the method";

/** Runs a method to completion. The values that a generator yields are events. */
export function invoke(
  method: Method,
  name: string,
  instance: object,
  args: readonly unknown[],
  events: { emit(event: unknown): void },
): unknown {
  let result: unknown = Reflect.apply(method, instance, args);
  if (isObject(result) && types.isGeneratorObject(result)) {
    const generator = result;
    let step = generator.next();
    for (; !step.done; step = generator.next()) events.emit(step.value);
    result = step.value;
  }
  if (!isObject(result) || !types.isPromise(result)) return result;
  // The caller gets the error below, and an unhandled rejection would crash the process.
  result.catch(() => {});
  throw new Misuse(`${name}() returned a promise: ${SYNCHRONOUS}`);
}

/**
 * Whether a value is serialized when it enters or leaves a call. Functions and symbols are, so that they get rejected.
 */
export function isCopied(value: unknown): boolean {
  return isObject(value) || typeof value === "function" || typeof value === "symbol";
}

/** A fresh copy of a call's arguments. */
export function argumentsOf(args: Invocation["args"], classes: Classes): readonly unknown[] {
  return typeof args === "string" ? (deserialize(args, classes) as unknown[]) : args;
}

/** @throws TypeError for a result that cannot be copied. */
export function outcomeOf(result: unknown, method: string, classes: Classes): Outcome {
  return isCopied(result) ? { serialized: serialize(result, `${method}()`, classes) } : (result as Outcome);
}

/** The result of a call that has not thrown. */
export function resultOf(outcome: Outcome, classes: Classes): unknown {
  return isObject(outcome) && "serialized" in outcome ? deserialize(outcome.serialized, classes) : outcome;
}

export function hasThrown(outcome: Outcome): outcome is { readonly thrown: unknown } {
  return isObject(outcome) && "thrown" in outcome;
}
