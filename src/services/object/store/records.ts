import type { StateRecord } from "../../../machine/offers.ts";
import type { StateReader } from "../../../machine/state-machine.ts";
import { ROW_PREFIX } from "./keys.ts";
import type { Query } from "./protocol.ts";

/** The limits of one answer: records, and characters of their keys and values. It has at least one record. */
const PAGE_RECORDS = 4_096;
const PAGE_LENGTH = 1 << 20;

/** The first records from the key `from` on whose keys begin with `prefix`, as they are stored. */
export function readRecords(state: StateReader, prefix: string, from: string, limit = PAGE_RECORDS): StateRecord[] {
  const records: StateRecord[] = [];
  let length = 0;
  for (const record of state.entries({ prefix, from })) {
    const [key, value] = record;
    length += key.length + (typeof value === "string" ? value : JSON.stringify(value)).length;
    if (records.push(record) >= limit || length >= PAGE_LENGTH) break;
  }
  return records;
}

/** Reads the records from the key `start` on whose keys begin with `prefix`, in order and in pages. */
export async function* pagesOf(
  ask: (query: Query) => Promise<StateRecord[]>,
  prefix: string,
  start = "",
): AsyncGenerator<readonly StateRecord[]> {
  for (let from = start; ;) {
    const page = await ask({ ask: "records", prefix, from });
    const last = page.at(-1);
    if (last === undefined) return;
    yield page;
    from = `${last[0]}\0`;
  }
}

/** Groups the records of rows by their object. */
export async function* rowsByObject(pages: AsyncIterable<readonly StateRecord[]>) {
  let current = { object: "", rows: [] as [key: string, text: string][] };
  for await (const page of pages) {
    for (const [key, text] of page) {
      const [object, row] = splitKey(ROW_PREFIX, key);
      if (object !== current.object) {
        if (current.rows.length > 0) yield current;
        current = { object, rows: [] };
      }
      current.rows.push([row, text as string]);
    }
  }
  if (current.rows.length > 0) yield current;
}

export function splitKey(prefix: string, key: string): [object: string, rest: string] {
  const end = key.indexOf("\0");
  return [key.slice(prefix.length, end), key.slice(end + 1)];
}
