import type { Json } from "../../../../src/encoding/values/format.ts";
import { Overlay } from "../../../../src/machine/overlay.ts";
import type { StateReader, StateWriter } from "../../../../src/machine/state-machine.ts";
import type { IndexDefinition } from "../../../../src/services/object/classes/index-definition.ts";
import { lineOf, WHOLE_KEY } from "../../../../src/services/object/state/lines.ts";
import { indexesIn } from "../../../../src/services/object/store/indexes/indexes.ts";
import { ROW_PREFIX, VERSION } from "../../../../src/services/object/store/keys.ts";
import ObjectStore from "../../../../src/services/object/store/object-store.ts";
import {
  ABSENT,
  COMMIT,
  type Command,
  type DEFINE_INDEX,
  type DEFINE_VERIFIED_INDEX,
  type Effect,
  INDEX_STEP,
  type IndexHint,
  type Query,
  ROWS,
} from "../../../../src/services/object/store/protocol.ts";
import { PackedTable } from "../../../../src/storage/packed-table.ts";

/** An object store with objects of the class `Item`, which takes commands directly, and counts its reads of objects. */
export class IndexStore {
  objectReads = 0;
  /** The time of the log. */
  time = 0;
  readonly #table = new PackedTable();
  readonly #overlay = new Overlay(this.#table);
  readonly #store = new ObjectStore();
  #index = 0;

  get state(): StateReader {
    return this.#overlay.reader;
  }

  get indexes() {
    return indexesIn(this.state);
  }

  get version(): string {
    return (this.state.get(VERSION) as string | undefined) ?? ABSENT;
  }

  apply(command: Command): unknown {
    const context = { index: ++this.#index, term: 1, time: this.time };
    return this.change((state) => this.#store.apply(command, context, state));
  }

  change<Result>(write: (state: StateWriter) => Result): Result {
    const result = this.#overlay.change(
      (state) => write(this.#counting(state)),
      () => true,
    );
    for (const [key, value] of this.#overlay.changes) this.#table.set(key, value);
    this.#overlay.clear();
    return result;
  }

  commit(effects: readonly Effect[]): void {
    this.apply([COMMIT, "e", this.newId(), 0, this.version, 0, effects]);
  }

  /** Defines an index, and builds it. */
  define(op: typeof DEFINE_INDEX | typeof DEFINE_VERIFIED_INDEX, definition: IndexDefinition): void {
    this.apply([op, this.newId(), "Item", definition]);
    while (this.indexes.some(({ phase }) => phase === "building")) this.apply([INDEX_STEP]);
  }

  ask<Answer>(query: Query): Answer {
    return this.#store.query(query, this.#counting(this.state)) as Answer;
  }

  newId(): string {
    return `e.${this.#index}`;
  }

  #counting<State extends StateReader>(state: State): State {
    const get = (key: string) => {
      if (key.startsWith(ROW_PREFIX)) this.objectReads++;
      return state.get(key);
    };
    return { ...state, get };
  }
}

/** Stores a small object. */
export function write(id: string, fields: Record<string, Json>, hint?: IndexHint): Effect {
  const rows = lineOf(WHOLE_KEY, JSON.stringify([0, fields]));
  return hint === undefined ? [ROWS, `Item/${id}`, rows] : [ROWS, `Item/${id}`, rows, hint];
}
