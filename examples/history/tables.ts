import type { HistoryEntry } from "flotilla";

/** A connection to SQLite, such as one of libsql, better-sqlite3 or node:sqlite. */
export interface Sql {
  exec(statements: string): unknown;
  prepare(statement: string): { run(...values: unknown[]): unknown; get(...values: unknown[]): unknown };
}

export const SCHEMA = `
  pragma journal_mode = wal;
  pragma foreign_keys = on;
  create table if not exists products (id text primary key, name text, cents integer);
  create table if not exists stock (
    id text references products on delete cascade, depot text, count integer, primary key (id, depot)
  );
  create table if not exists mirror (position integer not null);
`;

/** Writes an entry without omitted values to the tables. It only sets values, so a row may be newer than the entry. */
export function write(sql: Sql, { id, kind, changes }: Pick<HistoryEntry, "id" | "kind" | "changes">): void {
  const run = (statement: string, ...values: unknown[]) => void sql.prepare(statement).run(id, ...values);
  if (kind !== "changed") run("delete from products where id = ?"); // also deletes its stock
  if (kind === "deleted" || kind === "erased") return;
  run("insert or ignore into products (id) values (?)");
  for (const { path, after } of changes) {
    const [field, depot] = path;
    if (field === "name" || field === "cents")
      sql.prepare(`update products set ${field} = ? where id = ?`).run(after ?? null, id);
    else if (field === "stock" && path.length === 1) {
      run("delete from stock where id = ?");
      for (const row of (after ?? []) as Map<string, number>) run("insert into stock values (?, ?, ?)", ...row);
    } else if (field === "stock") {
      if (after === undefined) run("delete from stock where id = ? and depot = ?", depot);
      else run("insert or replace into stock values (?, ?, ?)", depot, after);
    }
  }
}

/** Runs the work, and stores the position that it returns, in one transaction. */
export async function commit(sql: Sql, work: () => Promise<number>): Promise<number> {
  sql.exec("begin immediate");
  try {
    const position = await work();
    sql.prepare("insert or replace into mirror (rowid, position) values (1, ?)").run(position);
    sql.exec("commit");
    return position;
  } catch (error) {
    try {
      sql.exec("rollback");
    } catch {} // After some errors, such as a full disk, SQLite has rolled back already.
    throw error;
  }
}

/** The position of the last entry in the tables; undefined before they are filled. */
export function positionIn(sql: Sql): number | undefined {
  return (sql.prepare("select position from mirror").get() as { position: number } | undefined)?.position;
}
