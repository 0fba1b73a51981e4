import { inspect, types } from "node:util";
import { type ErrorTag, errorTagOf, tagged } from "../base/error-data.ts";
import { type Outcome, RaftError, type RaftErrorCode } from "../base/errors.ts";
import { isObject } from "../base/is-object.ts";
import { printed, unlessThrown } from "../base/thrown.ts";
import { beginCommand, endCommand } from "./command-clock.ts";
import type { ApplyContext, StateMachine } from "./state-machine.ts";

/** An error that a state machine threw, as plain data. */
export interface Thrown {
  readonly name: string;
  readonly message: string;
  /** At the replica, only for errors that point to a bug in the machine, such as a TypeError; see {@link stackOf}. */
  readonly stack?: string;
  /** Set if the command's session rejected the command, in which case the machine was not called. */
  readonly refusal?: { readonly code: RaftErrorCode; readonly outcome: Outcome };
}

/** The outcome of a command or query: its result, or the error that it threw. */
export type Applied =
  | { readonly result: unknown; readonly threw: undefined }
  | { readonly result: undefined; readonly threw: Thrown };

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

/** Longer messages and stacks are truncated to this many characters. */
const MAX_TEXT_LENGTH = 8_192;

/** Applies a command. Errors of the machine are returned, not thrown. @throws CannotApply */
export function applyCommand(machine: Pick<StateMachine, "apply">, command: unknown, context: ApplyContext): Applied {
  beginCommand(context);
  try {
    const result = machine.apply(command, context);
    return isObject(result) ? unlessPromise(result, "apply") : { result, threw: undefined };
  } catch (error) {
    if (types.isNativeError(error) && CANNOT_APPLY in error) throw new CannotApply(error.message, errorTagOf(error));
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
): Applied | undefined {
  beginCommand(context);
  try {
    const result = machine.applyEncoded(bytes, start, end, context);
    if (result === undefined) return undefined;
    return isObject(result) ? unlessPromise(result, "applyEncoded") : { result, threw: undefined };
  } catch (error) {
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
    return machine.prepareQuery(query);
  } catch {
    // The query itself will report the error.
    return undefined;
  }
}

/** The outcome for an object that a method returned. A promise is an error. */
function unlessPromise(result: object, method: "apply" | "applyEncoded" | "query"): Applied {
  if (typeof (result as { then?: unknown }).then !== "function") return { result, threw: undefined };
  // The caller gets the error below. Without this handler, a rejection would terminate the thread.
  Promise.resolve(result).catch(() => undefined);
  const message = `${method} of the state machine returned a promise: it must be synchronous`;
  return { result: undefined, threw: { name: "TypeError", message } };
}

/** Errors that JavaScript itself throws. They point to a bug, so the stack is worth storing in a session. */
const BUGS = [TypeError, ReferenceError, RangeError, SyntaxError];

/** The errors whose stacks have not been formatted. A copy of a `Thrown`, such as a session stores, has no entry. */
const originals = new WeakMap<Thrown, Error>();

/** The stack within the state machine, for a reply. Only the replica that answers the caller pays for formatting it. */
export function stackOf(threw: Thrown): string | undefined {
  const error = originals.get(threw);
  return error === undefined ? threw.stack : unlessThrown(() => error.stack && printed(error.stack, MAX_TEXT_LENGTH));
}

function toThrown(error: unknown): Thrown {
  try {
    if (!(error instanceof Error || types.isNativeError(error)))
      return { name: "Error", message: inspect(error).slice(0, MAX_TEXT_LENGTH) };
    const name = String(error.name);
    const message = String(error.message).slice(0, MAX_TEXT_LENGTH);
    if (BUGS.some((bug) => error.constructor === bug))
      return { name, message, stack: String(error.stack).slice(0, MAX_TEXT_LENGTH) };
    // Any other error is a normal result, and formatting its stack would cost far more than the command.
    const threw = { name, message };
    originals.set(threw, error);
    return threw;
  } catch {
    return { name: "Error", message: "an unreadable value was thrown" };
  }
}
