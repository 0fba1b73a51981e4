import { createRequire } from "node:module";
import { join } from "node:path";
import { addLine, type Cart, emptyCart, fullCart } from "./cart.ts";
import { runLoad } from "./load.ts";
import type { Setup, Subject } from "./subject.ts";
import { type Client, WORKLOADS } from "./workloads.ts";

/** What this benchmark uses of better-sqlite3. */
interface Database {
  exec(sql: string): void;
  prepare(sql: string): { pluck(): { get(key: string): unknown }; run(key: string, value: unknown): void };
  close(): void;
}

/** Opens SQLite in this process: one copy, WAL, flushed at each commit, and one commit for each event loop iteration. */
export function openSqlite({ contestant, directory, size, workload: name }: Setup): Subject {
  const Sqlite: new (file: string) => Database = createRequire(import.meta.url)(contestant.path);
  const database = new Sqlite(join(directory, "data.db"));
  database.exec("pragma journal_mode = WAL; pragma synchronous = FULL");
  database.exec("create table entries (key text primary key, value) without rowid");
  const client = clientOf(database) as Client;
  const workload = WORKLOADS[name];
  return {
    fill: () => workload.fill(client, size),
    load: (load) => runLoad(() => workload.call(client, size), load),
    stop: async () => database.close(),
  };
}

function clientOf(database: Database): Pick<Client, "count" | "receive" | "create" | "add"> {
  const select = database.prepare("select value from entries where key = ?").pluck();
  const upsert = database.prepare("insert into entries values (?, ?) on conflict do update set value = excluded.value");
  const count = (item: string) => (select.get(item) as number | undefined) ?? 0;
  let committed: Promise<void> | undefined;
  const write = <Result>(change: () => Result): Promise<Result> => {
    committed ??= new Promise((resolve) => {
      database.exec("begin");
      setImmediate(() => {
        committed = undefined;
        database.exec("commit");
        resolve();
      });
    });
    const result = change();
    return committed.then(() => result);
  };
  return {
    count: async (item) => count(item),
    receive: (item, added) =>
      write(() => {
        const total = count(item) + added;
        upsert.run(item, total);
        return total;
      }),
    create: (id) => write(() => void upsert.run(id, JSON.stringify(fullCart()))),
    add: (id, item, cents) =>
      write(() => {
        const stored = select.get(id) as string | undefined;
        const cart: Cart = stored === undefined ? emptyCart() : JSON.parse(stored);
        const total = addLine(cart, item, cents);
        upsert.run(id, JSON.stringify(cart));
        return total;
      }),
  };
}
