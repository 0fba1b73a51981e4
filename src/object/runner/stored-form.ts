import type { StateReader } from "../../machine/state-machine.ts";
import type { State } from "../state/state.ts";
import { rowPrefix } from "../store/keys.ts";
import { StoredObject } from "../store/stored-object.ts";

const PREFIX = rowPrefix("");

/**
 * An object as the replicas will read it once its last transaction is committed. Its instance may differ, since
 * deferred code may have changed that.
 */
export function storedFormOf(state: State): StoredObject {
  const rows: StateReader = {
    get: (key) => state.rowAt(key.slice(PREFIX.length)),
    *entries({ prefix = "" } = {}) {
      const table = Number.parseInt(prefix.slice(PREFIX.length), 10);
      for (const [key, text] of state.entriesOf(table)) yield [PREFIX + key, text];
    },
  };
  return new StoredObject(rows, "");
}
