import { isObject } from "../../../base/is-object.ts";
import { Misuse, Refusal } from "../../../encoding/values/refusal.ts";
import { detach, objectsOf } from "./detach.ts";
import { FieldWatch } from "./field-watch.ts";
import { type Lines, lineOf, WHOLE_KEY } from "./lines.ts";
import {
  areSameNames,
  defineFields,
  type Fields,
  fieldNamesOf,
  fixedInstance,
  holdsObjects,
  interned,
  plainNamesOf,
  removeProperties,
} from "./properties.ts";
import type { Declaration, RowSource } from "./rows.ts";
import { Stamps } from "./stamp.ts";
import { checkGrowth, READ_ONLY, type Rules, restoreOrSpoil, type Savepoint, type State } from "./state.ts";
import { decodeFields, parseWhole, stringifyFlat, stringifyWhole, type Whole } from "./whole.ts";
import { WholeEncoder } from "./whole-encoder.ts";

/** A small object has at most this many characters. Each call encodes all of them, which must stay cheap. */
export const SMALL_LENGTH = 2_048;

/** Estimates of memory in bytes: for the state, and for each character if it holds only primitives, or objects too. */
const STATE_BYTES = 220;
const FLAT_BYTES_PER_CHARACTER = 2;
const BYTES_PER_CHARACTER = 6;

/** The text of an object that does not exist yet. */
const NO_TEXT = "";
const NO_FIELDS: Fields = {};
const NO_NAMES: readonly string[] = [];
/** A sentinel that matches no instance, so that the next transaction encodes the instance whatever its fields are. */
const UNKNOWN_NAMES: readonly string[] = ["", ""];

/**
 * The state of a small object: a plain instance, and one text. After each call the instance is encoded, and compared with
 * the text. To undo a call, all values are decoded from the text again, so that none of them survives.
 *
 * With a row for each field instead, transfers among 100,000 objects run at a fifth of the rate.
 */
export class SmallState implements State {
  readonly instance: object;
  version: number | undefined = undefined;
  declared = NO_NAMES;
  compatibleSince: number | undefined = undefined;
  changedLength = 0;
  isSound = true;
  readonly #rules: Rules;
  /** The text after the last transaction, and the committed one. */
  #text = NO_TEXT;
  #committed = NO_TEXT;
  /** The fields after the last transaction, their names, and the total size of the collections among them. */
  #fields = NO_FIELDS;
  #names = NO_NAMES;
  #sizes = 0;
  /** Undefined until an object among its values has been encoded. */
  #stamps: Stamps | undefined = undefined;
  /** Whether a thrown value still refers to values of the state, which must therefore all be replaced. */
  #isExposed = false;

  private constructor(instance: object, rules: Rules) {
    this.instance = instance;
    this.#rules = rules;
  }

  /**
   * The state of a stored object, or with no text that of one which has no fields yet.
   * @param instance loses its own values.
   * @throws Error if the text cannot be decoded, or the instance cannot be changed.
   */
  static load(instance: object, rules: Rules, text = NO_TEXT): SmallState {
    const state = new SmallState(instance, rules);
    state.#take(text);
    if (!state.isSound) throw fixedInstance();
    return state;
  }

  /** A state whose open batch creates the object with the values that the instance has. @throws as `transact` does. */
  static create(instance: object, rules: Rules, declaration: Declaration): SmallState {
    const state = new SmallState(instance, rules);
    state.transact(() => state.declare(declaration), false);
    return state;
  }

  /** Like `create`, with the values of `whole`, whose JSON is consumed. */
  static of(whole: Whole, instance: object, rules: Rules): SmallState {
    if (!removeProperties(instance)) throw fixedInstance();
    defineFields(instance, decodeFields(whole, instance, rules.classes));
    return SmallState.create(instance, rules, whole);
  }

  get text(): string {
    return this.#text;
  }

  get length(): number {
    return this.#text.length;
  }

  get bytes(): number {
    return STATE_BYTES + this.#text.length * (this.#stamps ? BYTES_PER_CHARACTER : FLAT_BYTES_PER_CHARACTER);
  }

  /** Whether its row is committed. */
  get isStored(): boolean {
    return this.#committed !== NO_TEXT;
  }

  /** Whether the batch has changed it. */
  get isChanged(): boolean {
    return this.#text !== this.#committed;
  }

  /** Whether its values are primitives or plain JSON, which every class encodes alike. */
  get isPlain(): boolean {
    return !holdsObjects(this.#fields) || !this.#text.includes('"$"');
  }

  /**
   * Between transactions: reverts what deferred code has done to the instance since the last one. It detects
   * assignments to fields, and changes to the sizes of collections in fields.
   * @returns whether there was such a change.
   */
  revertLateChanges(): boolean {
    const instance = this.instance as Fields;
    if (this.#stamps?.hasLent || (areSameNames(Object.keys(instance), this.#names) && this.#matches(instance)))
      return false;
    this.restore();
    return true;
  }

  /** Gives the instance new values, decoded from the text. */
  restore(): void {
    restoreOrSpoil(this, () => this.#decode(this.#text));
  }

  transact<Result>(work: () => Result, isReadOnly: boolean): Result {
    if (this.#stamps?.hasLent) this.restore();
    let result: Result;
    try {
      result = work();
      this.#record(isReadOnly);
    } catch (thrown) {
      const error = thrown instanceof Refusal ? thrown.locate(this.instance, "") : thrown;
      this.#stamps?.returnBorrowed();
      this.#replaceValues();
      throw error;
    }
    // Something else holds some of its values too, such as another object that has stored the same module variable.
    if (this.#stamps?.returnBorrowed() || this.#isExposed) this.#replaceValues();
    return result;
  }

  detach(value: unknown): unknown {
    const { instance } = this;
    const holder = { instance, objects: () => this.objects(), values: () => ({ ...instance }) };
    const { thrown, isComplete } = detach(value, holder, this.#rules.classes);
    this.#isExposed ||= !isComplete;
    return thrown;
  }

  declare({ version, declared, compatibleSince }: Declaration): void {
    this.version = version;
    this.compatibleSince = compatibleSince;
    this.declared = interned(declared);
    this.#names = UNKNOWN_NAMES;
  }

  describeChanges(): string | undefined {
    try {
      fieldNamesOf(this.instance);
      return this.#encode({ ...this.instance });
    } catch {
      return undefined;
    }
  }

  objects(): ReadonlySet<object> {
    return FieldWatch.suspended(this.instance, () => objectsOf(this.instance));
  }

  mayBeShared(): boolean {
    return this.#text.includes('"$":"ref"');
  }

  rowAt(key: string): string | undefined {
    return key === WHOLE_KEY && this.#text !== NO_TEXT ? this.#text : undefined;
  }

  entriesOf(): [] {
    return [];
  }

  mark(): Savepoint {
    return this.#text;
  }

  rewind(mark: Savepoint): void {
    if (mark === this.#text) return;
    this.#text = mark as string;
    this.restore();
  }

  seal(): Lines {
    return this.isChanged ? lineOf(WHOLE_KEY, this.#text) : "";
  }

  keep(): void {
    this.#committed = this.#text;
  }

  rollBack(): void {
    this.rewind(this.#committed);
  }

  /** The calls for the two sides alternate, so each swaps the texts. */
  show(): void {
    if (!this.isChanged) return;
    [this.#text, this.#committed] = [this.#committed, this.#text];
    this.restore();
  }

  applyRows(rows: RowSource): void {
    rows((_key, text) => this.#take(text));
  }

  close(): void {}

  /** Adds the changes of the running transaction to the batch. */
  #record(isReadOnly: boolean): void {
    const instance = this.instance as Fields;
    const hasSameNames = areSameNames(fieldNamesOf(instance), this.#names);
    if (!hasSameNames) this.#remember({ ...instance });
    // In place: a new copy would live long enough for the garbage collector to move it twice.
    else if (!this.#matches(instance)) this.#remember(Object.assign(this.#fields, instance), this.#names);
    else if (!holdsObjects(this.#fields)) return;
    const text = this.#encode(this.#fields);
    const before = this.#text;
    if (text !== before) {
      if (isReadOnly) throw new Misuse(READ_ONLY);
      checkGrowth(before.length, text.length, this.#rules);
      // The row is written once for each batch.
      this.changedLength += Math.max(0, text.length - (this.isChanged ? before.length : 0));
      this.#text = text;
    }
  }

  /** Whether the instance has the identical values that it had after the last transaction. */
  #matches(instance: Fields): boolean {
    const fields = this.#fields;
    let sizes = 0;
    for (const name in fields) {
      const value = fields[name];
      if (!Object.is(value, instance[name])) return false;
      sizes += sizeOf(value);
    }
    return sizes === this.#sizes;
  }

  #remember(fields: Fields, names = interned(Object.keys(fields))): void {
    this.#fields = fields;
    this.#names = names;
    this.#sizes = 0;
    for (const name in fields) this.#sizes += sizeOf(fields[name]);
  }

  /** @param fields a plain object. @throws Refusal */
  #encode(fields: Fields): string {
    const { version = 0, declared, compatibleSince } = this;
    const flat =
      fields === this.#fields && declared === this.#names && this.#sizes === 0
        ? stringifyFlat({ version, declared, compatibleSince }, fields)
        : undefined;
    if (flat !== undefined) return flat;
    if (holdsObjects(fields)) this.#stamps ??= new Stamps();
    const encoded = new WholeEncoder(this.instance, this.#rules.classes, this.#stamps ?? new Stamps()).run(fields);
    return stringifyWhole({ version, declared, compatibleSince, fields: encoded.fields, shared: encoded.shared });
  }

  /** Replaces all values, after notifying the states that they may belong to. */
  #replaceValues(): void {
    (this.#stamps ?? new Stamps()).notifyLenders(objectsOf(this.instance));
    this.#isExposed = false;
    this.restore();
  }

  /** Makes this the committed text. */
  #take(text: string): void {
    // It stays false if this throws.
    this.isSound = false;
    this.isSound = this.#decode(text);
    this.#text = text;
    this.#committed = text;
  }

  /** @returns false if the instance cannot be changed. */
  #decode(text: string): boolean {
    const { instance } = this;
    const whole = text === NO_TEXT ? undefined : parseWhole(text);
    const fields = whole === undefined ? NO_FIELDS : decodeFields(whole, instance, this.#rules.classes);
    this.#remember(fields);
    const present = plainNamesOf(instance);
    if (present !== undefined && areSameNames(present, this.#names)) Object.assign(instance, fields);
    else if (removeProperties(instance)) defineFields(instance, fields);
    else return false;
    this.#stamps = undefined;
    this.version = whole?.version;
    this.compatibleSince = whole?.compatibleSince;
    this.declared = interned(whole?.declared ?? NO_NAMES);
    return true;
  }
}

function sizeOf(value: unknown): number {
  if (!isObject(value)) return 0;
  return Array.isArray(value) ? value.length : value instanceof Map || value instanceof Set ? value.size : 0;
}
