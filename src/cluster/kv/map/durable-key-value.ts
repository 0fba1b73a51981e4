import { ownModule } from "../../../home.ts";
import { blindDelete, getStored, putDecoded, type StoredValue } from "../../../machine/built-in-writer.ts";
import { noteBuiltIn, noteMapClass } from "../../../machine/kinds.ts";
import { endOfValue, uintAt } from "../../../machine/msgpack.ts";
import { BUILT_IN_VERSION } from "../../../machine/offers.ts";
import type { ApplyContext, DurableStateMachine, StateReader, StateWriter } from "../../../machine/state-machine.ts";
import type { Cell, Cells, WritableCells } from "./cells.ts";
import { ChangeHistory } from "./change-history.ts";
import { type KeyValueMapOptions, MAP_OPTIONS } from "./key-value.ts";
import { answer, execute } from "./key-value-rules.ts";
import {
  type KeyValueAnswer,
  type KeyValueCommand,
  type KeyValueQuery,
  type KeyValueResult,
  MAX_STRING_LENGTH,
} from "./key-value-types.ts";

/**
 * A value for the option `machine`: the key-value map with its entries in the peers' stores, not in their memory. It
 * has the same commands, queries and results as the default {@link KeyValueMap}, and `KvClient` works with both.
 */
export const durableKeyValueMap: URL = ownModule("cluster/kv/map/durable-key-value");

/** The prefix of the entries' keys in the durable state. Each record holds an entry's value and version. */
const ENTRY = "e";
/** The key of the number of entries in the durable state. */
const SIZE = "n";
/** The key of {@link WritableCells.deletedVersion}. Commands of the first edition do not write it. */
const DELETED_VERSION = "deleted-version";

type EntryRecord = readonly [value: unknown, version: number];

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

  apply(command: KeyValueCommand, { index }: Pick<ApplyContext, "index">, state: StateWriter): KeyValueResult {
    return execute(new StoredWritableCells(state, index, hasAppend(command)), command, index, this.#history);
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
  /** Whether each key that this command has read or written exists now. It saves `set` a second lookup. */
  readonly #exists = new Map<string, boolean>();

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

  /** The first read fixes it. It precedes the first entry, unless commands of the first edition have made entries. */
  get deletedVersion(): number {
    const stored = this.#writer.get(DELETED_VERSION) as number | undefined;
    if (stored !== undefined) return stored;
    const first = this.#writer.get(SIZE) === undefined ? 0 : this.#index;
    this.deletedVersion = first;
    return first;
  }

  set deletedVersion(version: number) {
    this.#writer.put(DELETED_VERSION, version);
  }

  override get(key: string): Cell | undefined {
    const stored = getStored(this.#writer, ENTRY + key);
    this.#exists.set(key, stored !== undefined);
    return stored && new LazyCell(key, stored);
  }

  set(key: string, cell: Cell | undefined): void {
    const state = this.#writer;
    const exists = this.#exists.get(key) ?? this.get(key) !== undefined;
    this.#exists.set(key, cell !== undefined);
    if (cell === undefined) {
      if (!exists) return;
      blindDelete(state, ENTRY + key);
      state.put(SIZE, this.size - 1);
      return;
    }
    if (!exists) state.put(SIZE, this.size + 1);
    const { value, version } = cell;
    const record: EntryRecord = [value, version];
    // Such a string can be encoded later: it is short enough, and its parts were decoded, so they are well-formed.
    if (this.#hasAppend && typeof value === "string" && value.length <= MAX_STRING_LENGTH) {
      putDecoded(state, ENTRY + key, record, value.length);
    } else state.put(ENTRY + key, record);
  }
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
  const [value, version] = stored as EntryRecord;
  return { key, value, version };
}
