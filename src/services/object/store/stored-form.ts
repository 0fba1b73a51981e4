import type { StateReader } from "../../../machine/state-machine.ts";
import { parseEntryKey } from "../state/rows.ts";
import type { State } from "../state/state.ts";
import { rowPrefix } from "./keys.ts";
import { StoredObject } from "./stored-object.ts";

const PREFIX = rowPrefix("");

/** Texts of rows by key. Undefined stands for a row that is absent. */
type Texts = ReadonlyMap<string, string | undefined>;

/**
 * An object as the replicas will read it once its last transaction is committed. Its instance may differ, since
 * deferred code may have changed that.
 * @param others rows that take the place of those of the state. The entries of their tables are then in no order.
 */
export function storedFormOf(state: State | undefined, others?: Texts): StoredObject {
  let tables: ReturnType<typeof entriesByTable> | undefined;
  const rows: StateReader = {
    get(stored) {
      const key = stored.slice(PREFIX.length);
      return others?.has(key) ? others.get(key) : state?.rowAt(key);
    },
    *entries({ prefix = "" } = {}) {
      const table = Number.parseInt(prefix.slice(PREFIX.length), 10);
      for (const [key, text] of state?.entriesOf(table) ?? []) if (!others?.has(key)) yield [PREFIX + key, text];
      tables ??= others && entriesByTable(others);
      yield* tables?.get(table) ?? [];
    },
  };
  return new StoredObject(rows, "");
}

function entriesByTable(texts: Texts): Map<number, (readonly [key: string, text: string])[]> {
  const tables = new Map<number, (readonly [string, string])[]>();
  for (const [key, text] of texts) {
    const [table] = parseEntryKey(key) ?? [];
    if (table === undefined || text === undefined) continue;
    if (!tables.has(table)) tables.set(table, []);
    tables.get(table)?.push([PREFIX + key, text]);
  }
  return tables;
}
