import { createRequire } from "node:module";
import { POSTGRES_PORT, POSTGRES_USER } from "./postgres-server.ts";

// What the benchmark uses of node-postgres.

interface Queryable {
  query(query: string | { name: string; text: string; values: unknown[] }): Promise<{ rows: unknown[] }>;
}

interface Pool extends Queryable {
  connect(): Promise<Queryable & { release(): void }>;
  on(event: "error", listener: () => void): void;
  end(): Promise<void>;
}

/** Runs a statement, which each connection prepares once. Resolves with its rows. */
export type Sql = <Row>(text: string, ...values: unknown[]) => Promise<Row[]>;

export interface Database {
  /** Each statement is a transaction. */
  readonly sql: Sql;
  /** Runs statements that take no values, without preparing them. */
  exec(text: string): Promise<unknown>;
  transaction(body: (sql: Sql) => Promise<unknown>): Promise<void>;
  close(): Promise<void>;
}

/** @param module the path of node-postgres. @param host the folder of the server's socket. */
export function connect(module: string, host: string, connections: number): Database {
  const pg: { Pool: new (options: object) => Pool } = createRequire(import.meta.url)(module);
  const address = { host, port: POSTGRES_PORT, ssl: false, user: POSTGRES_USER, database: "postgres" };
  const pool = new pg.Pool({ ...address, max: connections, idleTimeoutMillis: 0 });
  // An idle connection fails when Ctrl-C ends the server. Any other failure also rejects a query.
  pool.on("error", () => {});
  const names = new Map<string, string>();
  const sqlOn =
    (connection: Queryable): Sql =>
    async <Row>(text: string, ...values: unknown[]) => {
      const name = names.get(text) ?? `statement${names.size}`;
      names.set(text, name);
      return (await connection.query({ name, text, values })).rows as Row[];
    };
  return {
    sql: sqlOn(pool),
    exec: (text) => pool.query(text),
    async transaction(body) {
      const connection = await pool.connect();
      try {
        await connection.query("begin");
        await body(sqlOn(connection));
        await connection.query("commit");
      } catch (error) {
        await connection.query("rollback");
        throw error;
      } finally {
        connection.release();
      }
    },
    close: () => pool.end(),
  };
}
