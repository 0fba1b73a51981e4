import { runToEnd } from "../../base/run-to-end.ts";
import { readInitializers } from "../../encoding/classes/constructed-fields.ts";
import { readFields } from "../../encoding/classes/declared-fields.ts";
import type { Constructor } from "../../encoding/classes/hidden-state.ts";
import { type ListedClass, type Listing, readClasses } from "../../encoding/classes/listed-classes.ts";
import { mismatchOf } from "../../encoding/classes/misfits.ts";
import { parseClasses } from "../../encoding/classes/static-classes.ts";
import { Classes } from "../../encoding/values/classes.ts";
import { deserializeExactly, linesOf, prepareText } from "../../encoding/values/exact-copy.ts";
import { versionNumber } from "../release/version-number.ts";
import type { SimpleStateMachine } from "../state-machine.ts";
import { freezeFields, ONLY_STATE, ownLockOf } from "./frozen-fields.ts";
import { fillNewKeys, type Keys, outlineOf } from "./new-keys.ts";
import { OriginalWatch } from "./original-state.ts";
import { findOutlineChange } from "./outline-changes.ts";
import { SIGNATURE } from "./signature.ts";
import { STORES_STATE } from "./stores-state.ts";
import { BEYOND_STATE, explained } from "./unstorable.ts";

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
  /** Missing if flotilla 0.4.0 has written the snapshot, which ignores it. */
  readonly shape?: {
    /** See `Outline.kinds`. */
    readonly kinds: string;
    /** See `Outline.blanks`. */
    readonly blanks: readonly string[];
    /** By stored name, what each listed class without a codec asks of its instances. */
    readonly classes: Readonly<Record<string, Demands>>;
    /** The `hashOfOptions` of the machine. */
    readonly options: string;
    /** Whether it had `migrate`, or an earlier release of its version had, to which a rollback may return. */
    readonly migrates: boolean;
  };
}

/** The fields that an instance must have, and the names of the members, which no field may hide. */
interface Demands {
  readonly required: readonly string[];
  readonly members: readonly string[];
}

/** V8's errors for a change of a frozen object. */
const FROZEN = /^Cannot (add|define|delete|assign to read only) property/;
/** V8's error for one member more than a Map or Set can hold. */
const FULL = /^(Map|Set) maximum size exceeded$/;

const classesByMachine = new WeakMap<object, Classes>();
const listingsByMachine = new WeakMap<object, Listing>();
/** The instances that have restored a snapshot whose header says `migrates`, and has their version. */
const inheritsMigrate = new WeakSet<object>();

/**
 * Gives a new instance its own copy of `state`, a `snapshot`, and a `query` if it has none. Freezes its other fields.
 * @param options the `hashOfOptions` of the instance.
 * @throws Error if `static classes` is invalid, the initial state cannot be stored, or another field could change.
 */
export function adopt(machine: SimpleStateMachine, Class: object, options: string): void {
  const classes = classesOf(Class);
  const original = machine.state;
  machine.state = copyOf(original, Class);
  const watch = new OriginalWatch(original, classes);
  const { keys, kinds, blanks } = outlineOf(machine.state, classes);
  const heads = new Map<boolean, Buffer>();
  const headOf = (migrates: boolean) => {
    const shape = { kinds, blanks, classes: demandsOf(Class), options, migrates };
    const header: Header = { version: versionNumber(machine.version), keys, shape };
    return Buffer.concat([SIGNATURE, Buffer.from(`${JSON.stringify(header)}\n`)]);
  };
  function* piecesOf(state: unknown): Generator<Uint8Array> {
    const lost = yield* watch.findChanged();
    const text = yield* prepareText(state, classes, lost.size > 0 ? { onObject: (part) => lost.delete(part) } : {});
    watch.refuse(lost);
    yield heads.getOrInsertComputed(typeof machine.migrate === "function" || inheritsMigrate.has(machine), headOf);
    yield* text;
  }
  const { apply, query = refuseQuery } = machine;
  const methods = {
    [STORES_STATE]: true,
    snapshot: () => explained(piecesOf(machine.state), machine.state),
    // A `restore` that is kept for old snapshots needs a new instance, and `migrate` must follow it.
    beginRestore: undefined,
    ...(query === refuseQuery && { query }),
    ...(!("applyEncoded" in machine) && { apply: withAdvice(apply.bind(machine)) }),
  };
  freezeFields(machine, methods);
}

/** A copy of an initial state. @throws TypeError if that cannot be stored. */
export function copyOf(initial: unknown, Class: object): unknown {
  const classes = classesOf(Class);
  const text = runToEnd(explained(prepareText(initial, classes, { findLock: ownLockOf }), initial));
  return deserializeExactly(linesOf(text), classes);
}

/** A snapshot of the field `state`, as a release has read it. */
export interface ReadState {
  readonly state: unknown;
  readonly header: Header;
  /** A new key that the items of an array have got. */
  readonly keyOfItem: string | undefined;
}

/**
 * Decodes a snapshot that begins with the signature, and fills in the keys that are new in `initial`.
 * @param initial the state of a new instance, of which the result takes parts.
 * @throws Error if `static classes` is invalid, or a codec fails.
 */
export function read(chunks: Iterable<Uint8Array>, Class: object, initial: unknown): ReadState {
  const { header, lines } = split(chunks);
  let keyOfItem: string | undefined;
  const state = deserializeExactly(lines, classesOf(Class), (stored) => {
    // flotilla 0.4.0 has filled the items of arrays, and the commands that it has logged since then rely on that.
    keyOfItem = fillNewKeys(stored, initial, header.keys, header.shape === undefined);
  });
  return { state, header, keyOfItem };
}

/** Carries the facts that outlast a release from a snapshot that the machine has restored into its own. */
export function inherit(machine: SimpleStateMachine, { header }: ReadState): void {
  if (header.shape?.migrates && header.version === versionNumber(machine.version)) inheritsMigrate.add(machine);
}

/**
 * Describes how a release's declarations would misread a snapshot, with advice. Undefined if they would not.
 * @param machine a new instance of the release.
 * @param options its `hashOfOptions`.
 */
export function findMisreading(
  { header: { version: from, keys, shape }, keyOfItem }: ReadState,
  machine: SimpleStateMachine,
  Class: object,
  options: string,
): string | undefined {
  if (keyOfItem !== undefined) {
    return (
      `the items of an array have gained the key ${keyOfItem} in the initial state. An earlier flotilla has written the ` +
      "snapshot, so each stored item would get the value of whichever item has its position. Start the previous release " +
      "with this flotilla, and call snapshot(). Then set the key of the stored items in migrate()"
    );
  }
  if (shape === undefined) return undefined;
  const version = versionNumber(machine.version);
  const migrates = typeof machine.migrate === "function";
  if (migrates && from < version) return undefined;
  if (migrates && !shape.migrates) {
    return (
      `the state machine has gained migrate(), which would never run, since the stored state has version ${from} too. ` +
      `Declare \`version = ${from + 1}\`. If the method is meant for something else, give it another name`
    );
  }
  const fresh = outlineOf(machine.state, classesOf(Class));
  // A key may follow from the options, unless an object literal names it.
  const literal =
    shape.options === options ? undefined : { initializer: readInitializers(Class as Constructor).get("state") };
  return findOutlineChange({ ...shape, keys }, fresh, { version, migrating: Math.max(version, from + 1), literal });
}

/**
 * Describes the first instance in a state that has no class, or that lacks what its class has gained, with advice.
 * @param read the snapshot from which the state comes. Undefined if the machine's own `snapshot` has written that.
 * @throws TypeError if the state cannot be stored.
 */
export function findMisfit(state: unknown, Class: object, read: ReadState | undefined): string | undefined {
  const classes = classesOf(Class);
  if (classes.size === 0) return undefined;
  const before = read?.header.shape?.classes;
  const listing = listingOf(Class);
  const gains = before === undefined ? [] : listing.listed.values().map((now) => gainsOf(now, before[now.name]));
  const listed = new Map(Array.from(gains, (one) => [one.name, one]));
  const known = { ...listing, listed, fields: readFields((Class as Constructor).prototype) };
  let found: string | undefined;
  classes.onEncoded = (instance) => {
    const unusable = classes.whyUnusable(instance);
    found ??= unusable === undefined ? mismatchOf(instance, known) : `the state has ${unusable}`;
  };
  try {
    runToEnd(explained(prepareText(state, classes), state));
  } finally {
    classes.onEncoded = undefined;
  }
  return found;
}

/** A class with only the demands that are new. A machine has stored its instances whatever they lacked before. */
function gainsOf({ name, fields, required }: ListedClass, before: Demands | undefined): ListedClass {
  const members = new Map(fields.members.entries().filter(([member]) => !before?.members.includes(member)));
  return { name, fields: { ...fields, members }, required: required.filter((one) => !before?.required.includes(one)) };
}

function demandsOf(Class: object): Record<string, Demands> {
  const demands = ({ required, fields }: ListedClass) => ({ required, members: [...fields.members.keys()] });
  return Object.fromEntries(Array.from(listingOf(Class).listed, ([name, listed]) => [name, demands(listed)]));
}

function listingOf(Class: { readonly classes?: unknown }): Listing {
  return listingsByMachine.getOrInsertComputed(Class, () => readClasses(Class.classes ?? {}, refuseClasses));
}

/** The state in such a snapshot, for comparisons. Instances have their fields, but not their classes. */
export function contentOf(snapshot: Buffer): unknown {
  return deserializeExactly(split([snapshot]).lines, new Classes());
}

function split(chunks: Iterable<Uint8Array>): { readonly header: Header; readonly lines: Iterable<string> } {
  // The signature is a line too.
  const lines = linesOf(chunks).drop(1);
  return { header: JSON.parse(lines.next().value ?? ""), lines };
}

function classesOf(Class: { readonly classes?: unknown }): Classes {
  return classesByMachine.getOrInsertComputed(Class, () => parseClasses(Class.classes ?? {}, refuseClasses).classes);
}

function refuseClasses(problem: string): Error {
  return new TypeError(problem);
}

/** V8's errors do not say why a field is frozen, or what to use instead of a full Map. */
function withAdvice(apply: SimpleStateMachine["apply"]): SimpleStateMachine["apply"] {
  return (...args) => {
    try {
      return apply(...args);
    } catch (error) {
      if (Error.isError(error) && FROZEN.test(error.message) && !error.message.endsWith(ONLY_STATE)) {
        error.message += `. The machine's other fields are frozen: ${ONLY_STATE}`;
      }
      if (Error.isError(error) && FULL.test(error.message)) error.message += `. ${BEYOND_STATE}`;
      throw error;
    }
  };
}

function refuseQuery(): never {
  throw new TypeError("the state machine has no method query");
}
