import { invariant } from "../../../base/errors/errors.ts";
import { ownModule } from "../../../home.ts";
import { blindDelete, firstKeys, getStored, putDecoded, type StoredValue } from "../../../machine/built-in-writer.ts";
import { endOfValue, uintAt } from "../../../machine/codec/msgpack.ts";
import { BUILT_IN_VERSION } from "../../../machine/offers.ts";
import { noteBuiltIn, noteMapClass } from "../../../machine/release/kinds.ts";
import type { DurableStateMachine, StateRange, StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { type Cell, type Cells, type Deadline, entryWith, type WritableCells } from "./cells.ts";
import { ChangeHistory } from "./change-history.ts";
import { deadlineKey, deadlineOf } from "./expiry.ts";
import { type KeyValueMapOptions, MAP_OPTIONS, type MapContext, presentTime } from "./key-value.ts";
import { answer, execute } from "./key-value-rules.ts";
import {
  type KeyValueAnswer,
  type KeyValueCommand,
  type KeyValueQuery,
  type KeyValueResult,
  MAX_STRING_LENGTH,
} from "./key-value-types.ts";
import { WRITE_COUNTERS, type WriteCounters } from "./write-counters.ts";

/**
 * A value for the option `machine`: the key-value map with its entries in the peers' stores, not in their memory. It
 * has the same commands, queries and results as the default {@link KeyValueMap}, and `KvClient` works with both.
 */
export const durableKeyValueMap: URL = ownModule("cluster/kv/map/durable-key-value");

/** The prefix of the entries' keys in the durable state. Each record holds an entry's value, its version, and any deadline. */
const ENTRY = "e";
/** The key of the number of entries in the durable state. */
const SIZE = "n";
/** The key of {@link WritableCells.deletedVersion}. Commands of the first edition do not write it. */
const DELETED_VERSION = "deleted-version";
/** The prefix of the index of deadlines, which has a `deadlineKey` for each. */
const DEADLINE = "x";
/** The keys of {@link Cells.firstDeadline} and {@link Cells.expiredAt}. They are absent while they have their defaults. */
const FIRST_DEADLINE = "first-deadline";
const EXPIRED_AT = "time-of-expiry";

type EntryRecord = readonly [value: unknown, version: number, expiresAt?: number];
/** The first byte of an encoded record without a deadline. */
const TWO_ITEMS = 0x92;

/**
 * The key-value map with its entries in the peer's store: for maps that are larger than the memory, or that must be
 * ready right after a restart.
 */
export default class DurableKeyValueMap
  implements DurableStateMachine<KeyValueCommand, KeyValueResult, KeyValueQuery, KeyValueAnswer>
{
  readonly durable = true;
  readonly version = 2;
  #history: ChangeHistory;
  #counters: WriteCounters | undefined;

  static {
    noteMapClass(DurableKeyValueMap, "durable-map");
  }

  constructor(options: KeyValueMapOptions = {}) {
    noteBuiltIn("durable-map");
    Object.defineProperty(this, BUILT_IN_VERSION, { value: this.version });
    MAP_OPTIONS.check(options);
    this.#history = new ChangeHistory(0, options.maxChanges, options.maxHistoryBytes);
  }

  /** Starts with an empty history, since earlier changes are not stored. */
  opened(_state: StateReader, index: number): void {
    this.#history = this.#history.emptyAfter(index);
  }

  /** @internal */
  [WRITE_COUNTERS](counters: WriteCounters): void {
    this.#counters = counters;
  }

  apply(command: KeyValueCommand, { index, time = presentTime() }: MapContext, state: StateWriter): KeyValueResult {
    const cells = new StoredWritableCells(state, index, hasAppend(command));
    return execute(cells, command, { index, time, history: this.#history, counters: this.#counters });
  }

  query(query: KeyValueQuery, state: StateReader): KeyValueAnswer {
    return answer(new StoredCells(state), query, this.#history);
  }
}

/** The entries of the map in a durable state. */
class StoredCells implements Cells {
  readonly #state: StateReader;

  constructor(state: StateReader) {
    this.#state = state;
  }

  get size(): number {
    return (this.#state.get(SIZE) as number | undefined) ?? 0;
  }

  get firstDeadline(): number {
    return (this.#state.get(FIRST_DEADLINE) as number | undefined) ?? Number.POSITIVE_INFINITY;
  }

  get expiredAt(): number {
    return (this.#state.get(EXPIRED_AT) as number | undefined) ?? 0;
  }

  *deadlines(): Generator<Deadline> {
    for (const [key] of this.#state.entries(deadlinesFrom(this.firstDeadline))) yield deadlineOf(key, DEADLINE.length);
  }

  get(key: string): Cell | undefined {
    return cellOf(key, this.#state.get(ENTRY + key));
  }

  *from(from: string): Generator<Cell> {
    for (const [key, stored] of this.#state.entries({ prefix: ENTRY, from: ENTRY + from })) {
      const cell = cellOf(key.slice(ENTRY.length), stored);
      if (cell !== undefined) yield cell;
    }
  }
}

/** The entries of the map in a durable state, for a command that may change them. */
class StoredWritableCells extends StoredCells implements WritableCells {
  readonly #writer: StateWriter;
  readonly #index: number;
  readonly #hasAppend: boolean;
  /** The present entry of each key that this command has read or written. It saves `set` a second lookup. */
  readonly #known = new Map<string, Cell | undefined>();
  /** The counters that it has read or written. Each of its keys needs them, and a read of the store costs microseconds. */
  #size: number | undefined;
  #deletedVersion: number | undefined;
  #firstDeadline: number | undefined;

  /**
   * @param index the index of the command's log entry.
   * @param hasAppend whether the command appends. Its strings then stay decoded until the next write-back, so that the
   * next append costs only what it adds.
   */
  constructor(state: StateWriter, index: number, hasAppend: boolean) {
    super(state);
    this.#writer = state;
    this.#index = index;
    this.#hasAppend = hasAppend;
  }

  override get size(): number {
    this.#size ??= super.size;
    return this.#size;
  }

  override set size(size: number) {
    this.#size = size;
    this.#writer.put(SIZE, size);
  }

  /** The first read fixes it. It precedes the first entry, unless commands of the first edition have made entries. */
  get deletedVersion(): number {
    this.#deletedVersion ??= this.#writer.get(DELETED_VERSION) as number | undefined;
    if (this.#deletedVersion !== undefined) return this.#deletedVersion;
    const first = this.#writer.get(SIZE) === undefined ? 0 : this.#index;
    this.deletedVersion = first;
    return first;
  }

  set deletedVersion(version: number) {
    this.#deletedVersion = version;
    this.#writer.put(DELETED_VERSION, version);
  }

  override get firstDeadline(): number {
    this.#firstDeadline ??= super.firstDeadline;
    return this.#firstDeadline;
  }

  override set firstDeadline(time: number) {
    this.#firstDeadline = time;
    if (time === Number.POSITIVE_INFINITY) blindDelete(this.#writer, FIRST_DEADLINE);
    else this.#writer.put(FIRST_DEADLINE, time);
  }

  override get expiredAt(): number {
    return super.expiredAt;
  }

  override set expiredAt(time: number) {
    this.#writer.put(EXPIRED_AT, time);
  }

  override get(key: string): Cell | undefined {
    const stored = getStored(this.#writer, ENTRY + key);
    const cell = stored && new LazyCell(key, stored);
    this.#known.set(key, cell);
    return cell;
  }

  set(key: string, cell: Cell | undefined): void {
    const state = this.#writer;
    const before = this.#known.has(key) ? this.#known.get(key) : this.get(key);
    this.#known.set(key, cell);
    this.#moveDeadline(key, before?.expiresAt, cell?.expiresAt);
    if (cell === undefined) {
      if (before === undefined) return;
      blindDelete(state, ENTRY + key);
      this.size--;
      return;
    }
    if (before === undefined) this.size++;
    const { value, version, expiresAt } = cell;
    const record: EntryRecord = expiresAt === undefined ? [value, version] : [value, version, expiresAt];
    // Such a string can be encoded later: it is short enough, and its parts were decoded, so they are well-formed.
    if (this.#hasAppend && typeof value === "string" && value.length <= MAX_STRING_LENGTH) {
      putDecoded(state, ENTRY + key, record, value.length);
    } else state.put(ENTRY + key, record);
  }

  firstDeadlines(count: number): Deadline[] {
    const keys = firstKeys(this.#writer, deadlinesFrom(this.firstDeadline), count);
    return keys.map((key) => deadlineOf(key, DEADLINE.length));
  }

  drop(due: readonly Deadline[]): number {
    let highest = 0;
    for (const { key, indexed } of due) {
      const entryKey = ENTRY + key;
      const stored = getStored(this.#writer, entryKey);
      invariant(stored !== undefined, () => `the key ${JSON.stringify(key)} has a deadline, but no entry`);
      highest = Math.max(highest, new LazyCell(key, stored).version);
      blindDelete(this.#writer, entryKey);
      blindDelete(this.#writer, indexed);
    }
    if (due.length > 0) this.size -= due.length;
    return highest;
  }

  #moveDeadline(key: string, from: number | undefined, to: number | undefined): void {
    if (from === to) return;
    if (from !== undefined) blindDelete(this.#writer, DEADLINE + deadlineKey(from, key));
    if (to === undefined) return;
    this.#writer.put(DEADLINE + deadlineKey(to, key), true);
    if (to < this.firstDeadline) this.firstDeadline = to;
  }
}

/** The index of deadlines. Beginning at the first one skips the deleted records that a write-back has yet to remove. */
function deadlinesFrom(firstDeadline: number): StateRange {
  return { prefix: DEADLINE, from: DEADLINE + deadlineKey(Math.min(firstDeadline, Number.MAX_SAFE_INTEGER)) };
}

/** An entry whose value is decoded only if it is read. A put needs only the version. */
class LazyCell implements Cell {
  readonly key: string;
  readonly #stored: StoredValue;
  #record: EntryRecord | undefined;
  #version: number | undefined;

  constructor(key: string, stored: StoredValue) {
    this.key = key;
    this.#stored = stored;
  }

  get value(): unknown {
    return this.#decoded()[0];
  }

  get version(): number {
    this.#version ??= this.#record?.[1] ?? versionIn(this.#stored) ?? this.#decoded()[1];
    return this.#version;
  }

  get expiresAt(): number | undefined {
    return this.#stored.bytes?.[0] === TWO_ITEMS ? undefined : this.#decoded()[2];
  }

  #decoded(): EntryRecord {
    this.#record ??= this.#stored.decode() as EntryRecord;
    return this.#record;
  }
}

/** The version in an encoded record; undefined if only decoding finds it. */
function versionIn({ bytes }: StoredValue): number | undefined {
  if (bytes === undefined) return undefined;
  // The value follows the array's header of one byte.
  const end = endOfValue(bytes, 1);
  return end > 0 ? uintAt(bytes, end) : undefined;
}

/** Whether a command, which may be invalid, appends to a string. */
function hasAppend(command: KeyValueCommand): boolean {
  if (command?.op !== "txn") return command?.op === "append";
  return Array.isArray(command.commands) && command.commands.some((inner) => inner?.op === "append");
}

function cellOf(key: string, stored: unknown): Cell | undefined {
  if (stored === undefined) return undefined;
  const [value, version, expiresAt] = stored as EntryRecord;
  return entryWith(key, value, version, expiresAt);
}
