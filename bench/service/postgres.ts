import type { Database } from "./postgres-pool.ts";
import { DAY_MS, type Line, type Service, totalOf } from "./service.ts";

const SCHEMA = `
  create table orders (id uuid primary key, number integer unique, customer text, created_at bigint, status text, lines jsonb, total integer);
  create index on orders (customer, created_at);
  create table receipts (key uuid primary key, result jsonb, at timestamptz default now()); create index on receipts (at);
  create table events (position bigserial primary key, id uuid, event jsonb);
  create table timers (id uuid, key text, at bigint, primary key (id, key)); create index on timers (at);
  create table tasks (key integer primary key, id uuid, input jsonb, leased_until bigint)`;

const INSERT_ORDER = "insert into orders values ($1, $2, $3, $4, $5, $6, $7)";

const json = JSON.stringify;

/** The values of `INSERT_ORDER`. */
function rowOf(id: string, number: number, customer: string, lines: Line[], status: string): unknown[] {
  return [id, number, customer, Date.now(), status, json(lines), totalOf(lines)];
}

/** The writes that change several tables. `place` and `add` fail as a whole if their key has a receipt. */
interface Writes extends Pick<Service, "place" | "add"> {
  /** Removes a task, and marks its order as paid. */
  complete(task: number, id: string): Promise<unknown>;
}

/** Each write is a transaction of several statements, as most applications send it. */
function inTransactions({ transaction }: Database): Writes {
  return {
    place: (id, number, customer, lines, key) =>
      transaction(async (sql) => {
        await sql("insert into receipts (key) values ($1)", key);
        await sql(INSERT_ORDER, ...rowOf(id, number, customer, lines, "new"));
        await sql("insert into timers values ($1, 'expiry', $2)", id, Date.now() + DAY_MS);
        await sql("insert into tasks values ($1, $2, $3)", number, id, json({ cents: totalOf(lines) }));
      }),
    add: (id, line, key) =>
      transaction(async (sql) => {
        type Order = { lines: Line[]; total: number };
        const [order] = await sql<Order>("select lines, total from orders where id = $1 for update", id);
        if (order === undefined) throw new Error(`there is no order ${id}`);
        const total = order.total + totalOf([line]);
        const lines = [...order.lines.slice(-4), line];
        await sql("insert into receipts (key, result) values ($1, $2)", key, json(total));
        await sql("update orders set lines = $2, total = $3 where id = $1", id, json(lines), total);
        await sql("insert into events (id, event) values ($1, $2)", id, json({ added: line.sku }));
      }),
    complete: (task, id) =>
      transaction(async (sql) => {
        await sql("delete from tasks where key = $1", task);
        await sql("update orders set status = 'paid' where id = $1", id);
      }),
  };
}

/** Each write is one statement, and so one round trip. */
function inOneStatement({ sql }: Database): Writes {
  const place = `
    with receipt as (insert into receipts (key) values ($8) returning key),
      placed as (insert into orders select $1, $2, $3, $4, $5, $6, $7 from receipt returning id, number, total),
      timer as (insert into timers select id, 'expiry', $9 from placed)
    insert into tasks select number, id, jsonb_build_object('cents', total) from placed`;
  const add = `
    with changed as (
        update orders
        set lines = (case when jsonb_array_length(lines) > 4 then lines - 0 else lines end) || $2::jsonb, total = total + $3
        where id = $1 returning id, total),
      event as (insert into events (id, event) select id, $4 from changed)
    insert into receipts (key, result) select $5, to_jsonb(total) from changed returning result`;
  const complete = "with task as (delete from tasks where key = $1) update orders set status = 'paid' where id = $2";
  return {
    place: (id, number, customer, lines, key) =>
      sql(place, ...rowOf(id, number, customer, lines, "new"), key, Date.now() + DAY_MS),
    add: (id, line, key) => sql(add, id, json([line]), totalOf([line]), json({ added: line.sku }), key),
    complete: (task, id) => sql(complete, task, id),
  };
}

/** The ways to write, by the name of their series. */
export const POSTGRES_WRITES = { postgres: inTransactions, "postgres-one-statement": inOneStatement };

/** The same service by hand, with the tables and indexes of the one on SQLite. */
export async function openPostgres(database: Database, series: keyof typeof POSTGRES_WRITES): Promise<Service> {
  const { sql, exec } = database;
  await exec(SCHEMA);
  const writes = POSTGRES_WRITES[series](database);
  /** Answers a repeated key from its receipt. So a new key costs no lookup. */
  const once = (key: string, write: Promise<unknown>) =>
    write.catch((error: { constraint?: string }) => {
      if (error.constraint !== "receipts_pkey") throw error;
      return sql("select result from receipts where key = $1", key);
    });
  const charges = new Set<Promise<unknown>>();
  const charge = async (task: number, id: string) => {
    const lease = "update tasks set leased_until = $2 where key = $1 and leased_until is null returning input";
    const leased = await sql(lease, task, Date.now() + 10_000);
    if (leased.length > 0) await writes.complete(task, id);
  };
  return {
    fill: (id, number, customer, lines) => sql(INSERT_ORDER, ...rowOf(id, number, customer, lines, "paid")),
    filled: () => exec("vacuum analyze orders"),
    async place(id, number, customer, lines, key) {
      await once(key, writes.place(id, number, customer, lines, key));
      const charged: Promise<unknown> = charge(number, id).then(() => charges.delete(charged));
      charges.add(charged);
    },
    add: (id, line, key) => once(key, writes.add(id, line, key)),
    view: async (id) => (await sql("select number, status, lines, total from orders where id = $1", id))[0],
    list: (customer) => sql("select * from orders where customer = $1 order by created_at desc limit 20", customer),
    async effects(id) {
      const events = await sql<{ event: unknown }>("select event from events where id = $1 order by position", id);
      return {
        events: events.map(({ event }) => event),
        timers: (await sql("select from timers where id = $1", id)).length,
        tasks: (await sql("select from tasks where id = $1", id)).length,
      };
    },
    stop: () => Promise.all(charges).then(database.close),
  };
}
