import { inspect } from "node:util";
import { mergeChanges } from "../base/merge-changes.ts";
import { type SortedKeys, sortedKeysOf } from "../base/sorted-keys.ts";
import { type KeyRange, type PagedTable, readRange } from "../base/sorted-records.ts";
import {
  BLIND_DELETE,
  DEFER,
  FIRST_KEYS,
  GET_STORED,
  INSERT,
  type OverlayWriter,
  PUT_DECODED,
  PUT_TEXT,
} from "./built-in-writer.ts";
import { decodeWithin, encode } from "./codec/codec.ts";
import { isWellFormed } from "./codec/well-formed.ts";
import { checkRange } from "./contract/ranges.ts";
import type { StateRange, StateReader, StateWriter } from "./state-machine.ts";
import { UncoveredRecords } from "./uncovered-records.ts";

/** The maximum key size, in UTF-8 bytes. Such a key fits into LMDB even if every character takes more bytes there. */
const MAX_KEY_BYTES = 1_200;
/** The largest value, in encoded bytes. */
const MAX_VALUE_BYTES = 256 << 20;
/**
 * The overhead charged per change on top of its key and value, in bytes. The cost of a write-back grows with the number
 * of keys: without this charge, a write-back of many small records blocks a leader for longer than an election timeout.
 */
const CHANGE_OVERHEAD = 128;
/**
 * The number of records read from the table at a time. It starts low, since one record is often enough, and doubles.
 */
const MIN_PAGE = 8;
const MAX_PAGE = 512;

/** The store's table beneath an overlay: encoded values under string keys, ordered by the keys' UTF-16 units. */
export interface StateTable extends PagedTable {
  get(key: string): Uint8Array | undefined;
  /** Called with the error for a value that cannot be decoded, before the reader gets it. */
  onUndecodable?(key: string, error: unknown): void;
}

/** A value from `putDecoded`. It is a change like any other, so the next write to its key or an undo replaces it. */
class Decoded {
  readonly value: unknown;
  /** Its approximate size in bytes. */
  readonly length: number;

  constructor(value: unknown, length: number) {
    this.value = value;
    this.length = length;
  }
}

/**
 * The new value of a key, which the table does not have yet: encoded, a string from `putText`, or a value from
 * `putDecoded`. Undefined removes the key.
 */
type Change = Uint8Array | string | Decoded | undefined;

/**
 * A durable state as its state machine sees it: a table of the store, overlaid with the changes that commands have made
 * since the table was last written back. Each command's changes are atomic.
 */
export class Overlay {
  readonly #table: StateTable;
  readonly #isBorrowed: boolean;
  /**
   * It is replaced, not cleared. The backing table of a cleared Map keeps its entries and points to the next table. So
   * once one of them is in V8's old generation, all later changes stay in memory until a full collection.
   */
  #changes = new Map<string, Change>();
  /** Keys that the table is known to lack; see `insert`. */
  #inserted = new Set<string>();
  /** See `sortedKeys`. */
  #sorted: SortedKeys | undefined;
  /** The keys of the changes that have a value, from the first read of a range until `clear`. */
  #sortedPuts: SortedKeys | undefined;
  /** The table as ranges read it, for the same time. */
  #uncovered: UncoveredRecords | undefined;
  /** The key of the value that `bytes` leaves out, as long as that is decoded. */
  #uncountedKey: string | undefined;
  /** The writes of the current command, in order: their keys, and each key's previous change, or null. */
  #undoKeys: string[] = [];
  #undoChanges: (Change | null)[] = [];
  /** Whether a command is running. Writes are allowed only then. */
  #isOpen = false;
  #bytes = 0;
  /** The writes that the last command deferred; see `defer`. */
  #deferred: ((state: StateWriter) => void) | undefined;

  /**
   * @param isBorrowed whether byte arrays that are read may be views of the records, which the reader must not modify.
   */
  constructor(table: StateTable, isBorrowed = false) {
    this.#table = table;
    this.#isBorrowed = isBorrowed;
  }

  /**
   * The approximate memory that the changes take, in bytes, without deferred ones and without the largest value from
   * `putDecoded`. Writing that back sooner would not make its write-back shorter, and if it filled the overlay by
   * itself, each change to it would cause one.
   */
  get bytes(): number {
    return this.#bytes - this.#uncountedBytes;
  }

  get #uncountedBytes(): number {
    const change = this.#uncountedKey === undefined ? undefined : this.#changes.get(this.#uncountedKey);
    return change instanceof Decoded ? change.length : 0;
  }

  /** The encoded changes that the table does not have yet, valid until the next command. Their bytes never change. */
  get changes(): ReadonlyMap<string, Uint8Array | undefined> {
    this.settle();
    this.#changes.forEach((change, key) => {
      if (typeof change === "string") this.#place(key, encodeValue(change));
      else if (change instanceof Decoded) this.#place(key, encodeValue(change.value));
    });
    return this.#changes as Map<string, Uint8Array | undefined>;
  }

  /** The keys of the changes, in order. */
  get sortedKeys(): SortedKeys {
    this.sort();
    return this.#sorted as SortedKeys;
  }

  /** Sorts the keys of the changes. Later changes keep them sorted. @returns false if they were already sorted. */
  sort(): boolean {
    this.settle();
    if (this.#sorted !== undefined) return false;
    this.#sorted = sortedKeysOf(this.#changes.keys());
    return true;
  }

  /** Drops the changes, because the table has them now. */
  clear(): void {
    this.#changes = new Map();
    if (this.#inserted.size > 0) this.#inserted = new Set();
    this.#sorted = undefined;
    this.#sortedPuts = undefined;
    this.#uncovered = undefined;
    this.#uncountedKey = undefined;
    this.#deferred = undefined;
    this.#bytes = 0;
  }

  /** Applies any deferred writes. Every access to the state calls this first. */
  settle(): void {
    const write = this.#deferred;
    if (write === undefined) return;
    this.#deferred = undefined;
    this.change(write, () => true);
  }

  /** Reads the state with its changes. */
  readonly reader: StateReader = {
    get: (key) => this.#get(key),
    entries: (range) => {
      if (range !== undefined) checkRange(range);
      return this.#entries(range);
    },
  };

  /** Reads the state, and changes it while a command is running. */
  readonly #writer: OverlayWriter = {
    ...this.reader,
    put: (key, value) => {
      this.#check(key);
      if (value === undefined) throw new Error(`${inspect(key)}: undefined cannot be stored; use delete`);
      this.#set(key, encodeValue(value));
    },
    delete: (key) => {
      this.#check(key);
      const exists = this.#valueAt(key) !== undefined;
      if (exists) this.#set(key, undefined);
      return exists;
    },
    [BLIND_DELETE]: (key) => {
      this.#check(key);
      this.#set(key, this.#inserted.has(key) ? null : undefined);
    },
    [INSERT]: (key, value) => {
      if (!this.#changes.has(key)) this.#inserted.add(key);
      this.#writer.put(key, value);
    },
    [PUT_TEXT]: (key, text) => {
      this.#check(key);
      this.#set(key, text);
    },
    [PUT_DECODED]: (key, value, bytes) => {
      this.#check(key);
      this.#set(key, new Decoded(value, bytes));
      if (bytes > this.#uncountedBytes) this.#uncountedKey = key;
    },
    [GET_STORED]: (key) => {
      checkKey(key);
      const value = this.#valueAt(key);
      if (value === undefined) return undefined;
      const isEncoded = typeof value !== "string" && !(value instanceof Decoded);
      return { bytes: isEncoded ? value : undefined, decode: () => this.#decode(key, value) };
    },
    [FIRST_KEYS]: (range, count) => {
      const keys: string[] = [];
      for (const { key } of this.#records(range, count)) {
        if (!this.#isDeleted(key) && keys.push(key) === count) break;
      }
      return keys;
    },
    [DEFER]: (write) => {
      this.#deferred = write;
    },
  };

  #check(key: string): void {
    if (!this.#isOpen) throw new Error(`the state was written to after apply had returned, at ${inspect(key)}`);
    checkKey(key);
  }

  /**
   * Runs `write`. Keeps its changes if `isGood` returns true for its result; otherwise, and if `write` throws, undoes
   * them.
   * @throws what `write` throws.
   */
  change<Result>(write: (state: StateWriter) => Result, isGood: (result: Result) => boolean): Result {
    this.settle();
    let isKept = false;
    this.#isOpen = true;
    try {
      const result = write(this.#writer);
      isKept = isGood(result);
      return result;
    } finally {
      this.#isOpen = false;
      if (!isKept) this.#undo();
      if (this.#undoKeys.length > 0) [this.#undoKeys, this.#undoChanges] = [[], []];
    }
  }

  #get(key: string): unknown {
    checkKey(key);
    this.settle();
    const value = this.#valueAt(key);
    return value === undefined ? undefined : this.#decode(key, value);
  }

  #decode(key: string, value: NonNullable<Change>): unknown {
    if (typeof value === "string") return value;
    if (value instanceof Decoded) return value.value;
    try {
      return decodeWithin(value, 0, value.length, this.#isBorrowed);
    } catch (error) {
      this.#table.onUndecodable?.(key, error);
      throw error;
    }
  }

  /** The value at a key, not yet decoded; undefined if there is none. */
  #valueAt(key: string): Change {
    return this.#changes.get(key) ?? (this.#changes.has(key) ? undefined : this.#table.get(key));
  }

  /** Records a change by the current command. */
  #set(key: string, change: Change | null): void {
    this.#undoKeys.push(key);
    this.#undoChanges.push(this.#place(key, change));
  }

  /** Replaces the change of a key. Null removes it, so that the table's value is visible again. @returns the old one. */
  #place(key: string, change: Change | null): Change | null {
    const changes = this.#changes;
    const stored = changes.get(key);
    const before = stored !== undefined || changes.has(key) ? stored : null;
    if (change === null) changes.delete(key);
    else changes.set(key, change);
    if (before !== null) this.#bytes -= sizeOf(key, before);
    if (change !== null) this.#bytes += sizeOf(key, change);
    if (change === null) this.#sorted?.delete(key);
    else if (before === null) this.#sorted?.set(key, undefined);
    if (change === null) this.#uncovered?.uncover(key);
    if (hasValue(change) && !hasValue(before)) this.#sortedPuts?.set(key, undefined);
    else if (hasValue(before) && !hasValue(change)) this.#sortedPuts?.delete(key);
    return before;
  }

  #undo(): void {
    this.#deferred = undefined;
    for (let at = this.#undoKeys.length - 1; at >= 0; at--) {
      this.#place(this.#undoKeys[at] as string, this.#undoChanges[at] as Change | null);
    }
  }

  *#entries(range: StateRange = {}): Generator<readonly [string, unknown]> {
    for (const { key, value } of this.#records(range, MIN_PAGE)) {
      if (!this.#isDeleted(key)) yield [key, this.#decode(key, value)];
    }
  }

  /** The records of a range, some of which may be deleted. @param limit the length of the first page. */
  #records({ prefix = "", from = "", to, reverse }: StateRange, limit: number) {
    this.settle();
    const end = shortened(smaller(to ?? AFTER_ALL_KEYS, endOf(prefix)));
    const range = { from: shortened(from > prefix ? from : prefix), to: end, limit, reverse };
    // The reader may write between two steps.
    const puts = { keys: () => this.#keysOfPuts(), value: (key: string) => this.#changes.get(key), isLive: true };
    const table = { page: (part: KeyRange) => this.#uncoveredRecords().page(part) };
    return mergeChanges(readRange(table, range, MAX_PAGE), puts, range);
  }

  #keysOfPuts(): SortedKeys {
    this.settle();
    this.#sortedPuts ??= sortedKeysOf([...this.#changes.keys()].filter((key) => !this.#isDeleted(key)));
    return this.#sortedPuts;
  }

  #uncoveredRecords(): UncoveredRecords {
    this.#uncovered ??= new UncoveredRecords(this.#table, (key) => this.#isDeleted(key), MAX_PAGE);
    return this.#uncovered;
  }

  #isDeleted(key: string): boolean {
    return this.#changes.has(key) && this.#changes.get(key) === undefined;
  }
}

function hasValue(change: Change | null): boolean {
  return change !== undefined && change !== null;
}

/** A string that sorts after every key. It exceeds the maximum key size. */
export const AFTER_ALL_KEYS = "\uffff".repeat(MAX_KEY_BYTES / 3 + 1);

/** The smallest string after all that begin with `prefix`. */
function endOf(prefix: string): string {
  for (let length = prefix.length; length > 0; length--) {
    const unit = prefix.charCodeAt(length - 1);
    if (unit < 0xffff) return prefix.slice(0, length - 1) + String.fromCharCode(unit + 1);
  }
  return AFTER_ALL_KEYS;
}

/**
 * Cuts a bound of a range just past the maximum key size, since LMDB throws for a longer one. No key begins with what is
 * left, so each key compares with it as with the whole.
 */
function shortened(bound: string): string {
  if (typeof bound !== "string") throw new Error(`a range of the state: expected a string, got ${inspect(bound)}`);
  if (bound.length * 3 <= MAX_KEY_BYTES || bound === AFTER_ALL_KEYS) return bound;
  let [length, bytes] = [0, 0];
  for (const character of bound) {
    if (bytes > MAX_KEY_BYTES) break;
    length += character.length;
    bytes += Buffer.byteLength(character);
  }
  return bound.slice(0, length);
}

function encodeValue(value: unknown): Uint8Array {
  return encode(value, "value", MAX_VALUE_BYTES);
}

function smaller(left: string, right: string): string {
  return left < right ? left : right;
}

function sizeOf(key: string, change: Change): number {
  return CHANGE_OVERHEAD + key.length + (change?.length ?? 0);
}

function checkKey(key: string): void {
  if (typeof key !== "string") throw new Error(`a key of the state: expected a string, got ${inspect(key)}`);
  if (!isWellFormed(key)) {
    throw new Error(`a key of the state: ${inspect(key)} contains a lone surrogate`);
  }
  if (key.length * 3 > MAX_KEY_BYTES && Buffer.byteLength(key) > MAX_KEY_BYTES) {
    throw new Error(
      `a key of the state: expected at most ${MAX_KEY_BYTES} bytes, got ${Buffer.byteLength(key)}: ${key.slice(0, 40)}…`,
    );
  }
}
