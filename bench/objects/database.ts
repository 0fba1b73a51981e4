import { createRequire } from "node:module";

/** What the benchmarks use of better-sqlite3. */
interface Connection {
  exec(sql: string): void;
  prepare(sql: string): {
    pluck(): { get(key: string): unknown };
    get(...values: unknown[]): unknown;
    all(...values: unknown[]): unknown[];
    run(...values: unknown[]): void;
  };
  close(): void;
}

export interface Database {
  readonly connection: Connection;
  /** Makes a change at once, and resolves when it is on disk. All changes of an event loop iteration share a commit. */
  write<Result>(change: () => Result): Promise<Result>;
}

/**
 * Opens SQLite with a WAL that is flushed at each commit, and a cache as large as flotilla's.
 * @param module the path of better-sqlite3.
 */
export function openDatabase(module: string, file: string): Database {
  const Sqlite: new (file: string) => Connection = createRequire(import.meta.url)(module);
  const connection = new Sqlite(file);
  connection.exec("pragma journal_mode = WAL; pragma synchronous = FULL; pragma cache_size = -65536");
  let committed: Promise<void> | undefined;
  return {
    connection,
    write(change) {
      committed ??= new Promise((resolve) => {
        // A deferred transaction would fail if it met a write of Litestream.
        connection.exec("begin immediate");
        setImmediate(() => {
          committed = undefined;
          connection.exec("commit");
          resolve();
        });
      });
      const result = change();
      return committed.then(() => result);
    },
  };
}
