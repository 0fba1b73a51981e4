import { inspect } from "node:util";

// Reads what the user's code has thrown. That may be any value, such as a revoked proxy or an error whose getters throw,
// so even `instanceof` and `String` can fail on it. Nothing here throws, and every result is bounded.

/** The most characters of a thrown value in another error's message. */
const MESSAGE_LENGTH = 65_536;
/** The most characters that are stored of a text: of the thrown value itself, and of a code or a nested error. */
export const STORED_LENGTH = 2_000;
const NESTED_LENGTH = 500;
/** How many nested errors are described in all. */
const MAX_NESTED = 16;

/** What an error says beside its name and message. Each property is absent if the error has none. */
export interface ErrorDetails {
  /** Its `code`, such as "ECONNREFUSED", if that is a string or a finite number. */
  readonly code?: string | number;
  /** Its `cause`. */
  readonly cause?: ErrorDescription;
  /** The `errors` of an `AggregateError`. */
  readonly errors?: readonly ErrorDescription[];
}

/**
 * A thrown value as plain data. One that is not an error has the name "Error", and its text as the message. Name and
 * message have at most 2,000 characters. At most 16 nested errors are kept, each once, with texts of up to 500 characters.
 */
export interface ErrorDescription extends ErrorDetails {
  readonly name: string;
  readonly message: string;
}

/** The result of `read`, or undefined if it throws. */
export function unlessThrown<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** `instanceof`, which is false where that would throw. */
export function isInstance<Instance>(thrown: unknown, Class: new (...values: never[]) => Instance): thrown is Instance {
  return unlessThrown(() => thrown instanceof Class) === true;
}

/** Whether it is an error, also one of another realm. */
export function isError(thrown: unknown): thrown is Error {
  return Error.isError(thrown) || isInstance(thrown, Error);
}

/** A string as it is, and any other value as `console.log` prints it; an error with its stack. */
export function printed(value: unknown, maxLength = MESSAGE_LENGTH): string {
  const text = typeof value === "string" ? value : unlessThrown(() => inspect(value));
  // The round trip through UTF-8 replaces lone surrogates, which cannot be stored.
  return Buffer.from((text ?? "an error that cannot be printed").slice(0, maxLength)).toString();
}

/** The message of an error, or the text of any other value. */
export function messageOf(thrown: unknown, maxLength = MESSAGE_LENGTH): string {
  return printed(isError(thrown) ? (propertyOf(thrown, "message") ?? "") : thrown, maxLength);
}

/** Like `String(thrown)`: the name and the message of an error, or the text of any other value. */
export function headlineOf(thrown: unknown): string {
  return isError(thrown) ? `${errorName(thrown, STORED_LENGTH)}: ${messageOf(thrown)}` : printed(thrown);
}

/** The stack of an error, as it is stored; undefined if it has none. A long message is cut, to leave room for the frames. */
export function storedStack(thrown: unknown): string | undefined {
  const stack = propertyOf(thrown, "stack");
  if (typeof stack !== "string") return undefined;
  const frames = stack.indexOf("\n    at ");
  return printed(frames > NESTED_LENGTH ? stack.slice(0, NESTED_LENGTH) + stack.slice(frames) : stack, STORED_LENGTH);
}

export function describeThrown(thrown: unknown): ErrorDescription {
  const seen = new Set<unknown>();
  const describe = (value: unknown, maxLength: number): ErrorDescription => {
    seen.add(value);
    const [cause] = nested([propertyOf(value, "cause")]);
    const errors = nested(firstOf(propertyOf(value, "errors")));
    const code = propertyOf(value, "code");
    return {
      name: isError(value) ? errorName(value, maxLength) : "Error",
      message: messageOf(value, maxLength),
      ...(typeof code === "string" && { code: printed(code, NESTED_LENGTH) }),
      ...(typeof code === "number" && Number.isFinite(code) && { code }),
      ...(cause !== undefined && { cause }),
      ...(errors.length > 0 && { errors }),
    };
  };
  const nested = (values: readonly unknown[]) =>
    values.flatMap((value) =>
      value == null || seen.has(value) || seen.size > MAX_NESTED ? [] : [describe(value, NESTED_LENGTH)],
    );
  return describe(thrown, STORED_LENGTH);
}

/** @returns undefined if the error has nothing but a name and a message. */
export function detailsOf({ name: _name, message: _message, ...details }: ErrorDescription): ErrorDetails | undefined {
  return Object.keys(details).length === 0 ? undefined : details;
}

/** Appends the details to an error's text: `Error: no answer; caused by Error: connect failed (ECONNREFUSED)`. */
export function withDetails(text: string, { code, cause, errors }: ErrorDetails = {}): string {
  const textOf = (error: ErrorDescription) =>
    withDetails(error.message === "" ? error.name : `${error.name}: ${error.message}`, error);
  return [
    text,
    code === undefined ? "" : ` (${code})`,
    errors === undefined ? "" : ` [${errors.map(textOf).join(", ")}]`,
    cause === undefined ? "" : `; caused by ${textOf(cause)}`,
  ].join("");
}

/** Whether JSON from outside has the shape and the bounds of what {@link detailsOf} returns. */
export function areDetails(json: unknown): json is ErrorDetails {
  let count = 0;
  const isText = (text: unknown) => typeof text === "string" && text.length <= NESTED_LENGTH;
  const isValid = (value: unknown, isNested: boolean): boolean => {
    if (typeof value !== "object" || value === null || Array.isArray(value) || count++ > MAX_NESTED) return false;
    const { name, message, code, cause, errors, ...others } = value as Record<string, unknown>;
    return (
      Object.keys(others).length === 0 &&
      [name, message].every((text) => (isNested ? isText(text) : text === undefined)) &&
      (code === undefined || isText(code) || Number.isFinite(code)) &&
      (cause === undefined || isValid(cause, true)) &&
      (errors === undefined || (Array.isArray(errors) && errors.every((error) => isValid(error, true))))
    );
  };
  return isValid(json, false);
}

function errorName(error: Error, maxLength: number): string {
  return printed(propertyOf(error, "name") ?? "Error", maxLength);
}

/** As many elements of an array as can be described. */
function firstOf(list: unknown): unknown[] {
  const length = unlessThrown(() => Array.isArray(list)) ? MAX_NESTED : 0;
  return Array.from({ length }, (_, at) => propertyOf(list, at));
}

function propertyOf(value: unknown, name: string | number): unknown {
  return typeof value === "object" && value !== null ? unlessThrown(() => Reflect.get(value, name)) : undefined;
}
