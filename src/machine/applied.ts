import type { Outcome, RaftErrorCode } from "../base/errors/errors.ts";
import { printed, unlessThrown } from "../base/errors/thrown.ts";

/** An error that a state machine threw, as plain data. */
export interface Thrown {
  readonly name: string;
  readonly message: string;
  /** At the replica, only for errors that point to a bug in the machine, such as a TypeError; see {@link stackOf}. */
  readonly stack?: string;
  /** Its other plain fields, such as `code`, as an encoded object. Absent if it has none. */
  readonly fields?: Uint8Array;
  /** Set if the command's session rejected the command, in which case the machine was not called. */
  readonly refusal?: { readonly code: RaftErrorCode; readonly outcome: Outcome };
}

/** The outcome of a command or query: its result, or the error that it threw. */
export type Applied =
  { readonly result: unknown; readonly threw: undefined } | { readonly result: undefined; readonly threw: Thrown };

/** Longer messages and stacks are truncated to this many characters. */
export const MAX_TEXT_LENGTH = 8_192;

/** The errors whose stacks have not been formatted. A copy of a `Thrown`, such as a session stores, has no entry. */
const originals = new WeakMap<Thrown, Error>();

/** Gives `threw` the stack of an error, without formatting it. */
export function withLazyStack(threw: Thrown, error: Error): Thrown {
  originals.set(threw, error);
  return threw;
}

/** The stack within the state machine, for a reply. Only the replica that answers the caller pays for formatting it. */
export function stackOf(threw: Thrown): string | undefined {
  const error = originals.get(threw);
  return error === undefined ? threw.stack : unlessThrown(() => error.stack && printed(error.stack, MAX_TEXT_LENGTH));
}
