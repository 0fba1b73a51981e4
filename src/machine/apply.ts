import { type ErrorTag, errorTagOf, tagged } from "../base/errors/error-data.ts";
import { RaftError } from "../base/errors/errors.ts";
import { isObject } from "../base/is-object.ts";
import type { Applied } from "./applied.ts";
import { beginCommand, endCommand } from "./clock/command-clock.ts";
import { dropPromise, promiseMessage } from "./contract/promises.ts";
import type { ApplyContext, StateMachine } from "./state-machine.ts";
import { applierOf } from "./sweeps.ts";
import { toThrown } from "./to-thrown.ts";

export type { Applied, Thrown } from "./applied.ts";

/** A peer and its state machine may be bundled separately, each with its own copy of the class. */
const CANNOT_APPLY: unique symbol = Symbol.for("flotilla.cannotApply");

/**
 * Thrown by `apply` if the machine must not apply the command. It terminates the peer. Any other error that `apply`
 * throws is the command's result.
 */
export class CannotApply extends RaftError {
  readonly [CANNOT_APPLY] = true;

  constructor(message: string, tag?: ErrorTag) {
    super("ERR_MACHINE_MODULE", message);
    tagged(this, tag);
  }
}

/** Receives what the command of an entry has thrown. It must not throw. */
export type OnThrow = (error: unknown, index: number) => void;

/** Applies a command. Errors of the machine are returned, not thrown. @throws CannotApply */
export function applyCommand(
  machine: Pick<StateMachine, "apply">,
  command: unknown,
  context: ApplyContext,
  onThrow?: OnThrow,
): Applied {
  beginCommand(context);
  try {
    const result = applierOf(machine, command).apply(command, context);
    return isObject(result) ? unlessPromise(result, "apply") : { result, threw: undefined };
  } catch (error) {
    if (Error.isError(error) && CANNOT_APPLY in error) throw new CannotApply(error.message, errorTagOf(error));
    onThrow?.(error, context.index);
    return { result: undefined, threw: toThrown(error) };
  } finally {
    endCommand();
  }
}

/**
 * Applies an encoded command; see {@link StateMachine.applyEncoded}. Errors of the machine are returned, not thrown.
 * @returns undefined if the command must be decoded and passed to `apply`.
 */
export function applyEncoded(
  machine: Required<Pick<StateMachine, "applyEncoded">>,
  bytes: Uint8Array,
  start: number,
  end: number,
  context: ApplyContext,
  onThrow?: OnThrow,
): Applied | undefined {
  beginCommand(context);
  try {
    const result = machine.applyEncoded(bytes, start, end, context);
    if (result === undefined) return undefined;
    return isObject(result) ? unlessPromise(result, "applyEncoded") : { result, threw: undefined };
  } catch (error) {
    onThrow?.(error, context.index);
    return { result: undefined, threw: toThrown(error) };
  } finally {
    endCommand();
  }
}

/** Answers a query. Errors of the machine are returned, not thrown. */
export function answerQuery(machine: Pick<StateMachine, "query">, query: unknown): Applied {
  try {
    const result = machine.query(query);
    return isObject(result) ? unlessPromise(result, "query") : { result, threw: undefined };
  } catch (error) {
    return { result: undefined, threw: toThrown(error) };
  }
}

/**
 * Returns the steps that prepare the machine for a query, see {@link StateMachine.prepareQuery}; undefined if there are
 * none. Never throws.
 */
export function prepareQuery(
  machine: Required<Pick<StateMachine, "prepareQuery">>,
  query: unknown,
): Iterator<unknown> | undefined {
  try {
    const steps = machine.prepareQuery(query);
    return dropPromise(steps) ? undefined : (steps ?? undefined);
  } catch {
    // The query itself will report the error.
    return undefined;
  }
}

/** Runs one step of a query's preparation. @returns whether it was the last. An error or a promise ends it. */
export function stepPreparation(steps: Iterator<unknown>): boolean {
  try {
    const step = steps.next();
    return dropPromise(step) || Boolean(step.done);
  } catch {
    return true;
  }
}

/** The outcome for an object that a method returned. A promise is an error. */
function unlessPromise(result: object, method: "apply" | "applyEncoded" | "query"): Applied {
  if (!dropPromise(result)) return { result, threw: undefined };
  return { result: undefined, threw: { name: "TypeError", message: promiseMessage(method) } };
}
