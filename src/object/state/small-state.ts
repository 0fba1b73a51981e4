import { type Lines, lineOf, WHOLE_KEY } from "../store/protocol.ts";
import { hasSymbols } from "../values/encoder.ts";
import { isObject } from "../values/format.ts";
import { Misuse, Refusal } from "../values/refusal.ts";
import { detach, objectsOf } from "./detach.ts";
import {
  areSameNames,
  defineFields,
  type Fields,
  fixedInstance,
  isPlain,
  lockedInstance,
  notAField,
  removeProperties,
} from "./properties.ts";
import type { RowSource } from "./rows.ts";
import { Stamps } from "./stamp.ts";
import { checkGrowth, READ_ONLY, type Rules, restoreOrSpoil, type Savepoint, type State } from "./state.ts";
import { decodeFields, parseWhole, stringifyWhole, type Whole } from "./whole.ts";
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

/**
 * The state of a small object: a plain instance, and one text. After each call the instance is encoded, and compared with
 * the text. To undo a call, all values are decoded from the text again, so that none of them survives.
 */
export class SmallState implements State {
  readonly instance: object;
  version: number | undefined = undefined;
  declared = NO_NAMES;
  changedLength = 0;
  isSound = true;
  readonly #rules: Rules;
  /** The text after the last transaction, and the committed one. */
  #text = NO_TEXT;
  #committed = NO_TEXT;
  /**
   * The fields after the last transaction, and the total size of the collections among them. Undefined within a
   * transaction that must encode the instance whatever its fields are.
   */
  #fields: Fields | undefined = NO_FIELDS;
  #sizes = 0;
  /** Undefined until an object among its values has been encoded. */
  #stamps: Stamps | undefined = undefined;
  /** Whether a thrown value still refers to values of the state, which must therefore all be replaced. */
  #isExposed = false;

  /** @param instance loses its properties; the fields come from `patch` and from transactions. */
  constructor(instance: object, rules: Rules) {
    this.instance = instance;
    this.#rules = rules;
    if (!removeProperties(instance)) throw fixedInstance();
  }

  /** A state whose open batch creates this object. The JSON is used up. @throws as `transact` does. */
  static of(whole: Whole, instance: object, rules: Rules): SmallState {
    const state = new SmallState(instance, rules);
    state.#install(whole);
    state.#fields = undefined;
    state.transact(() => {}, false);
    return state;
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

  /** Whether all its values are primitives. */
  get isFlat(): boolean {
    return this.#fields !== undefined && !Object.values(this.#fields).some(isObject);
  }

  /**
   * Between transactions: reverts what a callback has done to the instance since the last one. It notices assignments to
   * fields, and changes to the sizes of collections in fields.
   * @returns whether there was such a change.
   */
  revertLateChanges(): boolean {
    const instance = this.instance as Fields;
    if (this.#stamps?.hasLent || this.#matches(instance, Object.keys(instance))) return false;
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
    const holder = { instance, objects: () => objectsOf(instance), values: () => ({ ...instance }) };
    const { thrown, isComplete } = detach(value, holder, this.#rules.classes);
    this.#isExposed ||= !isComplete;
    return thrown;
  }

  declare(version: number, declared: readonly string[]): void {
    this.version = version;
    this.declared = shared(declared);
    this.#fields = undefined;
  }

  describeChanges(): string | undefined {
    try {
      checkProperties(this.instance);
      return this.#encode(this.instance as Fields);
    } catch {
      return undefined;
    }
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

  patch(rows: RowSource): void {
    rows((_key, text) => {
      // It stays false if this throws.
      this.isSound = false;
      this.isSound = this.#decode(text);
      this.#text = text;
      this.#committed = text;
    });
  }

  close(): void {}

  /** Adds the changes of the running transaction to the batch. */
  #record(isReadOnly: boolean): void {
    const instance = this.instance as Fields;
    const names = checkProperties(instance);
    const isSame = this.#matches(instance, names);
    if (isSame && !holdsObjects(instance, names)) return;
    const text = this.#encode(instance);
    const before = this.#text;
    if (text !== before) {
      if (isReadOnly) throw new Misuse(READ_ONLY);
      checkGrowth(before.length, text.length, this.#rules);
      // The row is written once for each batch.
      this.changedLength += Math.max(0, text.length - (this.isChanged ? before.length : 0));
      this.#text = text;
    }
    if (!isSame) this.#remember({ ...instance });
  }

  /** Whether the instance has the very values that it had after the last transaction. */
  #matches(instance: Fields, names: readonly string[]): boolean {
    const fields = this.#fields;
    if (fields === undefined || !areSameNames(names, Object.keys(fields))) return false;
    let sizes = 0;
    for (const name of names) {
      const value = instance[name];
      if (!Object.is(value, fields[name])) return false;
      sizes += sizeOf(value);
    }
    return sizes === this.#sizes;
  }

  #remember(fields: Fields): void {
    this.#fields = fields;
    this.#sizes = 0;
    for (const name in fields) this.#sizes += sizeOf(fields[name]);
  }

  /** @throws Refusal */
  #encode(values: Fields): string {
    const { version = 0, declared } = this;
    const fields = { ...values };
    if (isJson(fields)) return stringifyWhole({ version, declared, fields, shared: undefined });
    this.#stamps ??= new Stamps();
    const encoded = new WholeEncoder(this.instance, this.#rules.classes, this.#stamps).run(fields);
    return stringifyWhole({ version, declared, fields: encoded.fields, shared: encoded.shared });
  }

  /** Replaces all values, after telling the states that they may belong to. */
  #replaceValues(): void {
    (this.#stamps ?? new Stamps()).notifyLenders(objectsOf(this.instance));
    this.#isExposed = false;
    this.restore();
  }

  /** @returns false if the instance cannot be changed. */
  #decode(text: string): boolean {
    if (!removeProperties(this.instance)) return false;
    this.#stamps = undefined;
    this.#install(text === NO_TEXT ? { version: 0, declared: NO_NAMES, fields: {} } : parseWhole(text));
    if (text === NO_TEXT) this.version = undefined;
    return true;
  }

  /** Gives an instance without properties its fields. */
  #install(whole: Whole): void {
    const fields = decodeFields(whole, this.instance, this.#rules.classes);
    defineFields(this.instance, fields);
    this.version = whole.version;
    this.declared = shared(whole.declared);
    this.#remember(fields);
  }
}

/** @returns the names of the fields. @throws TypeError for a property that cannot be one. */
function checkProperties(instance: object): string[] {
  if (!Object.isExtensible(instance)) throw lockedInstance();
  if (hasSymbols(instance)) throw notAField(Object.getOwnPropertySymbols(instance)[0] as symbol);
  const names = Object.getOwnPropertyNames(instance);
  for (const name of names) {
    if (!isPlain(Object.getOwnPropertyDescriptor(instance, name) as PropertyDescriptor)) throw notAField(name);
  }
  return names;
}

function holdsObjects(fields: Fields, names: readonly string[]): boolean {
  for (const name of names) if (isObject(fields[name])) return true;
  return false;
}

/** Whether all values are primitives that JSON can express. */
function isJson(fields: Fields): boolean {
  for (const name in fields) {
    const value = fields[name];
    const isNumber = Number.isFinite(value) && !Object.is(value, -0);
    if (!(isNumber || typeof value === "string" || typeof value === "boolean" || value === null)) return false;
  }
  return true;
}

function sizeOf(value: unknown): number {
  if (!isObject(value)) return 0;
  return Array.isArray(value) ? value.length : value instanceof Map || value instanceof Set ? value.size : 0;
}

/** The latest lists of declared fields. Most objects of a class have the same one, and should not each keep a copy. */
const recentNames: (readonly string[])[] = [];
const RECENT_NAMES = 8;

function shared(names: readonly string[]): readonly string[] {
  const known = recentNames.find((other) => areSameNames(other, names));
  if (known === undefined && recentNames.unshift(names) > RECENT_NAMES) recentNames.pop();
  return known ?? names;
}
