import { inspect } from "node:util";
import { unlessThrown } from "../base/errors/thrown.ts";
import { isObject } from "../base/is-object.ts";
import { MAX_TEXT_LENGTH, type Thrown, withLazyStack } from "./applied.ts";
import { encode } from "./codec/codec.ts";

/** Errors that JavaScript itself throws. They point to a bug, so the stack is worth storing in a session. */
const BUGS = [TypeError, ReferenceError, RangeError, SyntaxError];

/** The most bytes of an error's fields together. Sessions store them. */
const MAX_FIELD_BYTES = 64 << 10;
const NOT_FIELDS = ["name", "message", "stack"];

/** Converts whatever a state machine has thrown to plain data. Never throws. */
export function toThrown(error: unknown): Thrown {
  try {
    const fields = fieldsOf(error);
    if (!(error instanceof Error || Error.isError(error)))
      return { name: "Error", message: inspect(error).slice(0, MAX_TEXT_LENGTH), ...fields };
    const name = String(error.name);
    const message = String(error.message).slice(0, MAX_TEXT_LENGTH);
    if (BUGS.some((bug) => error.constructor === bug))
      return { name, message, stack: String(error.stack).slice(0, MAX_TEXT_LENGTH), ...fields };
    // Any other error is a normal result, and formatting its stack would cost far more than the command.
    return withLazyStack({ name, message, ...fields }, error);
  } catch {
    return { name: "Error", message: "an unreadable value was thrown" };
  }
}

/**
 * Encodes the fields that are plain data and fit. They are encoded at once, since they may be part of the state.
 * `code` may be inherited, and `cause` is usually not enumerable.
 */
function fieldsOf(error: unknown): Pick<Thrown, "fields"> | undefined {
  if (!isObject(error) || Array.isArray(error) || ArrayBuffer.isView(error)) return undefined;
  let fields: Record<string, unknown> | undefined;
  let room = MAX_FIELD_BYTES;
  for (const name of ["code", ...Object.keys(error), "cause"]) {
    if (NOT_FIELDS.includes(name) || (fields !== undefined && Object.hasOwn(fields, name))) continue;
    const value = unlessThrown(() => Reflect.get(error, name));
    const bytes = value === undefined ? undefined : unlessThrown(() => encode({ [name]: value }, "value", room));
    if (bytes === undefined) continue;
    room -= bytes.byteLength;
    fields ??= {};
    fields[name] = value;
  }
  // A copy, since encoded values share a buffer, which a session would retain.
  return fields && { fields: new Uint8Array(encode(fields, "value", 2 * MAX_FIELD_BYTES)) };
}
