import { setTimeout } from "node:timers/promises";
import { type ClassObjects, type HistoryEntry, RaftError } from "flotilla";
import type { Product } from "./product.ts";
import { commit, positionIn, SCHEMA, type Sql, write } from "./tables.ts";

type Products = ClassObjects<typeof Product>;

/** A follower waits out an outage, but the reads of `refill` and `copy` fail with these. */
const UNAVAILABLE = ["ERR_TIMEOUT", "ERR_NOT_LEADER", "ERR_PEER_DOWN", "ERR_OVERLOADED", "ERR_UNKNOWN_OUTCOME"];

/** Keeps the tables up to date until the signal is aborted. Nothing else may use this connection meanwhile. */
export async function mirror(products: Products, sql: Sql, signal: AbortSignal): Promise<void> {
  sql.exec(SCHEMA);
  while (!signal.aborted) {
    try {
      const after = positionIn(sql) ?? (await commit(sql, () => refill(products, sql)));
      for await (const entry of products.changes({ after, follow: true, signal }))
        await commit(sql, () => apply(products, sql, entry));
    } catch (error) {
      const code = error instanceof RaftError ? error.code : "";
      if (code === "ERR_COMPACTED" || code === "ERR_UNKNOWN_POSITION") sql.exec("delete from mirror");
      else if (UNAVAILABLE.includes(code)) await setTimeout(100);
      else throw error;
    }
  }
}

/** Copies all objects, also those without entries, and then applies what has changed meanwhile. */
async function refill(products: Products, sql: Sql): Promise<number> {
  let position = await products.lastPosition();
  sql.exec("delete from products");
  let next: string | undefined;
  do {
    const page = await products.list({ after: next });
    for (const id of page.ids) await copy(products, sql, id);
    next = page.next;
  } while (next !== undefined);
  for await (const entry of products.changes({ after: position })) position = await apply(products, sql, entry);
  return position;
}

async function apply(products: Products, sql: Sql, entry: HistoryEntry): Promise<number> {
  if (entry.kind !== "deleted" && entry.changes.some(({ isOmitted }) => isOmitted)) await copy(products, sql, entry.id);
  else write(sql, entry);
  return entry.position;
}

/** If the object has been deleted meanwhile, this writes a new instance's fields, and the deletion's entry removes them. */
async function copy(products: Products, sql: Sql, id: string): Promise<void> {
  const fields = Object.entries(await products.get(id).view());
  write(sql, { id, kind: "created", changes: fields.map(([field, after]) => ({ path: [field], after })) });
}
