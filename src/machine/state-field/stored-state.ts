import { parseClasses } from "../../encoding/classes/static-classes.ts";
import { Classes } from "../../encoding/values/classes.ts";
import { deserializeExactly, serializeExactly } from "../../encoding/values/exact-copy.ts";
import { Refusal } from "../../encoding/values/refusal.ts";
import { versionNumber } from "../release/version-number.ts";
import type { SimpleStateMachine } from "../state-machine.ts";
import { freezeFields, ONLY_STATE, ownLockOf } from "./frozen-fields.ts";
import { fillNewKeys, type Keys, keysOf } from "./new-keys.ts";
import { SIGNATURE } from "./signature.ts";
import { STORES_STATE } from "./stores-state.ts";

/*
 * The snapshots of a machine that has no `snapshot`. Reach this module through `loadStoredState`.
 *
 *     the SIGNATURE
 *     a line with the Header in JSON
 *     the field `state`, as a text of encoding/values/exact-copy.ts
 */

interface Header {
  /** The version of the machine that has written the snapshot. */
  readonly version: number;
  /** The keys of its initial state. */
  readonly keys: Keys;
}

/** V8's errors for a change of a frozen object. */
const FROZEN = /^Cannot (add|define|delete|assign to read only) property/;

const classesByMachine = new WeakMap<object, Classes>();

/**
 * Gives a new instance its own copy of `state`, a `snapshot`, and a `query` if it has none. Freezes its other fields.
 * @throws Error if `static classes` is invalid, the initial state cannot be stored, or another field could change.
 */
export function adopt(machine: SimpleStateMachine, Class: object): void {
  const classes = classesOf(Class);
  machine.state = deserializeExactly(textOf(machine.state, classes, ownLockOf), classes);
  const header: Header = { version: versionNumber(machine.version), keys: keysOf(machine.state) };
  const head = Buffer.concat([SIGNATURE, Buffer.from(`${JSON.stringify(header)}\n`)]);
  const { apply, query = refuseQuery } = machine;
  const methods = {
    [STORES_STATE]: true,
    snapshot: () => [head, Buffer.from(textOf(machine.state, classes))],
    // A `restore` that is kept for old snapshots needs a new instance, and `migrate` must follow it.
    beginRestore: undefined,
    ...(query === refuseQuery && { query }),
    ...(!("applyEncoded" in machine) && { apply: withAdvice(apply.bind(machine)) }),
  };
  freezeFields(machine, methods);
}

/**
 * Decodes a snapshot that begins with the signature, and fills in the keys that are new in `initial`.
 * @param initial the state of a new instance, of which the result takes parts.
 * @returns the state, and the version that has written it.
 * @throws Error if `static classes` is invalid, or a codec fails.
 */
export function read(snapshot: Buffer, Class: object, initial: unknown): { state: unknown; version: number } {
  const { version, keys, text } = split(snapshot);
  return { state: deserializeExactly(text, classesOf(Class), (state) => fillNewKeys(state, initial, keys)), version };
}

/** The state in such a snapshot, for comparisons. Instances have their fields, but not their classes. */
export function contentOf(snapshot: Buffer): unknown {
  return deserializeExactly(split(snapshot).text, new Classes());
}

function split(snapshot: Buffer): Header & { readonly text: string } {
  const end = snapshot.indexOf("\n", SIGNATURE.byteLength);
  const header: Header = JSON.parse(snapshot.toString("utf8", SIGNATURE.byteLength, end));
  return { ...header, text: snapshot.toString("utf8", end + 1) };
}

function classesOf(Class: { readonly classes?: unknown }): Classes {
  const refuse = (problem: string) => new TypeError(problem);
  return classesByMachine.getOrInsertComputed(Class, () => parseClasses(Class.classes ?? {}, refuse).classes);
}

/** @throws TypeError with the path of a part that cannot be stored. */
function textOf(state: unknown, classes: Classes, findLock?: typeof ownLockOf): string {
  try {
    return serializeExactly(state, classes, findLock);
  } catch (error) {
    throw error instanceof Refusal ? error.locate(state, "state", "the state of a machine") : error;
  }
}

/** V8's error for a change within a frozen field does not say why that is frozen. */
function withAdvice(apply: SimpleStateMachine["apply"]): SimpleStateMachine["apply"] {
  return (...args) => {
    try {
      return apply(...args);
    } catch (error) {
      if (Error.isError(error) && FROZEN.test(error.message) && !error.message.endsWith(ONLY_STATE)) {
        error.message += `. The machine's other fields are frozen: ${ONLY_STATE}`;
      }
      throw error;
    }
  };
}

function refuseQuery(): never {
  throw new TypeError("the state machine has no method query");
}
