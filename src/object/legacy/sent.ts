import { types } from "node:util";
import { withoutStack } from "../../actors/client/without-stack.ts";
import { MAX_DEPTH } from "../../machine/codec.ts";
import { Misuse } from "./misuse.ts";
import { copyValue, type Form } from "./values.ts";

// Values on their way: arguments, results and snapshots. The codec of commands knows plain data, Date, Uint8Array and bigints of 64
// bits. All else goes as an object whose field TAG names its kind.

const TAG = "\0";

const SENT: Form = {
  array: (items) => items,
  object: (fields) => (TAG in fields ? { [TAG]: "Object", of: Object.entries(fields) } : fields),
  map: (entries) => ({ [TAG]: "Map", of: entries }),
  set: (items) => ({ [TAG]: "Set", of: items }),
  date: (time) => new Date(time),
  bytes: (bytes) => {
    const kind = bytes[Symbol.toStringTag];
    const plain = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength).slice();
    return kind === "Uint8Array" ? plain : { [TAG]: kind, of: plain };
  },
  bigint: (value) => (BigInt.asIntN(64, value) === value ? value : { [TAG]: "BigInt", of: String(value) }),
};

const ERRORS = { Error, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };
/** Errors of these classes tell of a mistake in the code, so their stacks are sent. */
const MISTAKES: readonly unknown[] = [Misuse, TypeError, ReferenceError, RangeError, SyntaxError];

/** The most levels of a result. Errors and their causes add some. */
const MAX_LEVELS = MAX_DEPTH - 16;
/** How many causes of an error are sent as errors. Those may be in a circle. */
const MAX_CAUSES = 4;

/** What a method threw. */
export class Thrown {
  readonly error: unknown;

  constructor(error: unknown) {
    this.error = error;
  }
}

/** A copy of a value, which the codec can encode. @throws TypeError for a value that cannot be sent, see `copyValue`. */
export function send(value: unknown, name: string): unknown {
  return copyValue(value, name, SENT);
}

/**
 * Does the same for what a method returns, and refuses values that are nested too deep for the codec. It would refuse the results of all
 * calls that share the entry.
 */
export function sendResult(value: unknown, name: string): unknown {
  const sent = send(value, name);
  if (isDeeper(sent, MAX_LEVELS)) throw new TypeError(`${name}: a value nested too deep cannot be sent`);
  return sent;
}

/** Whether what `send` has made has more levels than this. A `Map` takes three. */
function isDeeper(sent: unknown, levels: number): boolean {
  if (typeof sent !== "object" || sent === null || types.isUint8Array(sent)) return false;
  return levels === 0 || Object.values(sent).some((inner) => isDeeper(inner, levels - 1));
}

/**
 * Does the same for what a method threw. Of an error it takes the name, the message, the cause, and all fields that can be sent. It never
 * throws, and what it returns can always be encoded: other calls may share the entry.
 */
export function sendThrown(error: unknown): unknown {
  try {
    return describe(error, 0);
  } catch {
    return { [TAG]: "Thrown", of: "something that cannot be read" };
  }
}

function describe(error: unknown, depth: number): unknown {
  if (!types.isNativeError(error)) return { [TAG]: "Thrown", of: sendOr(error, textOf) };
  const { name, message, stack } = error;
  const fields = {};
  for (const field of Object.keys(error)) {
    // With its name, which may be one that cannot be sent.
    Object.assign(
      fields,
      sendOr({ [field]: Reflect.get(error, field) }, () => ({})),
    );
  }
  const cause =
    error.cause === undefined
      ? undefined
      : types.isNativeError(error.cause) && depth < MAX_CAUSES
        ? describe(error.cause, depth + 1)
        : sendOr(error.cause, textOf);
  const isMistake = MISTAKES.includes(error.constructor);
  const of = {
    name: textOf(name),
    message: textOf(message),
    fields,
    cause,
    stack: isMistake ? textOf(stack) : undefined,
  };
  return { [TAG]: "Error", of };
}

/** Text that can be encoded: a method may have cut a string between the halves of a surrogate pair. */
function textOf(value: unknown): string {
  return Buffer.from(String(value)).toString();
}

function sendOr(value: unknown, instead: (value: unknown) => unknown): unknown {
  try {
    return sendResult(value, "");
  } catch {
    return instead(value);
  }
}

/**
 * Turns what `send` has made, and the codec has decoded, into the value again. It changes the decoded objects, so nobody may use them
 * afterwards.
 * @returns `Thrown` for what `sendThrown` has made.
 */
export function receive(sent: unknown): unknown {
  if (typeof sent !== "object" || sent === null) return sent;
  if (Array.isArray(sent)) {
    for (let at = 0; at < sent.length; at++) sent[at] = receive(sent[at]);
    return sent;
  }
  if (types.isUint8Array(sent) || types.isDate(sent)) return sent;
  const fields = sent as Record<string, unknown>;
  for (const key of Object.keys(fields)) fields[key] = receive(fields[key]);
  return TAG in fields ? revive(fields[TAG], fields["of"]) : fields;
}

function revive(kind: unknown, of: unknown): unknown {
  switch (kind) {
    case "Object":
      return Object.fromEntries(of as [string, unknown][]);
    case "Map":
      return new Map(of as [unknown, unknown][]);
    case "Set":
      return new Set(of as unknown[]);
    case "BigInt":
      return BigInt(of as string);
    case "Thrown":
      return new Thrown(of);
    case "Error":
      return new Thrown(reviveError(of as SentError));
    default: {
      const Kind = Reflect.get(globalThis, kind as string) as typeof Uint8Array;
      return new Kind((of as Uint8Array<ArrayBuffer>).slice().buffer);
    }
  }
}

interface SentError {
  readonly name: string;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
  readonly cause: unknown;
  readonly stack: string | undefined;
}

function reviveError({ name, message, fields, cause, stack }: SentError): Error {
  const Kind = Object.hasOwn(ERRORS, name) ? ERRORS[name as keyof typeof ERRORS] : Error;
  const error = withoutStack(() => new Kind(message));
  if (error.name !== name) Object.defineProperty(error, "name", { value: name, configurable: true, writable: true });
  if (cause !== undefined) {
    const value = cause instanceof Thrown ? cause.error : cause;
    Object.defineProperty(error, "cause", { value, configurable: true, writable: true });
  }
  error.stack = stack ?? `${name}: ${message}`;
  return Object.assign(error, fields);
}
