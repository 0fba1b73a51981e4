import { ownModule } from "../../../home.ts";
import { noteBuiltIn } from "../../../machine/kinds.ts";
import { BUILT_IN_VERSION } from "../../../machine/offers.ts";
import type { ApplyContext, DurableStateMachine, StateReader, StateWriter } from "../../../machine/state-machine.ts";
import type { Cell, Cells, WritableCells } from "./cells.ts";
import { ChangeHistory } from "./change-history.ts";
import { type KeyValueMapOptions, MAP_OPTIONS } from "./key-value.ts";
import { answer, execute } from "./key-value-rules.ts";
import type { KeyValueAnswer, KeyValueCommand, KeyValueQuery, KeyValueResult } from "./key-value-types.ts";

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
    return execute(new StoredWritableCells(state, index), command, index, this.#history);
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
  /** The last key that was found. Most commands read a key and then write it, so this saves a second lookup. */
  #found: string | undefined;

  /** @param index the index of the command's log entry. */
  constructor(state: StateWriter, index: number) {
    super(state);
    this.#writer = state;
    this.#index = index;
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
    const cell = super.get(key);
    if (cell !== undefined) this.#found = key;
    return cell;
  }

  set(key: string, cell: Cell | undefined): void {
    const state = this.#writer;
    if (cell === undefined) {
      this.#found = undefined;
      if (state.delete(ENTRY + key)) state.put(SIZE, this.size - 1);
      return;
    }
    if (key !== this.#found && state.get(ENTRY + key) === undefined) state.put(SIZE, this.size + 1);
    state.put(ENTRY + key, [cell.value, cell.version]);
  }
}

function cellOf(key: string, stored: unknown): Cell | undefined {
  if (stored === undefined) return undefined;
  const [value, version] = stored as readonly [value: unknown, version: number];
  return { key, value, version };
}
