import { Overlay } from "../../../machine/overlay.ts";
import type { ApplyContext, StateReader } from "../../../machine/state-machine.ts";
import { LocalSession } from "../../../services/object/serving/local-session.ts";
import ObjectStore from "../../../services/object/store/object-store.ts";
import type { Command, Query } from "../../../services/object/store/protocol.ts";
import { PackedTable } from "../../../storage/packed-table.ts";

/** The real object store with its state in memory, and a session to it. */
export class InMemoryObjectStore extends LocalSession {
  readonly state: StateReader;
  readonly #table: PackedTable;

  /** @param from a store whose data is copied. */
  constructor(wallNow: () => number, from?: InMemoryObjectStore) {
    const table = from === undefined ? new PackedTable() : from.#table.copy();
    const [store, overlay] = [new ObjectStore({ isShared: true }), new Overlay(table)];
    const apply = (command: Command, context: ApplyContext) => {
      const result = overlay.change(
        (state) => store.apply(command, context, state),
        () => true,
      );
      for (const [key, value] of overlay.changes) table.set(key, value);
      overlay.clear();
      return result;
    };
    super({ apply, query: (query: Query) => store.query(query, overlay.reader) }, wallNow);
    this.state = overlay.reader;
    this.#table = table;
  }
}
