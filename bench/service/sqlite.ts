import { join } from "node:path";
import { openDatabase } from "../objects/database.ts";
import { DAY_MS, type Line, type Service, totalOf } from "./service.ts";

interface Row {
  readonly lines: string;
  readonly total: number;
}

/** The same service by hand, with a table each for receipts, events, timers and tasks. @param module of better-sqlite3. */
export function openSqlite(module: string, directory: string): Service {
  const { connection: db, write } = openDatabase(module, join(directory, "orders.db"));
  db.exec(`
    create table if not exists orders (id text primary key, number integer unique, customer text, createdAt integer, status text, lines text, total integer);
    create index if not exists byCustomer on orders (customer, createdAt);
    create table if not exists receipts (key text primary key, result text, at integer); create index if not exists byAge on receipts (at);
    create table if not exists events (position integer primary key, id text, event text);
    create table if not exists timers (id text, key text, at integer, primary key (id, key)); create index if not exists byTime on timers (at);
    create table if not exists tasks (key integer primary key, id text, input text, leasedUntil integer)`);
  const insert = db.prepare("insert into orders values (?, ?, ?, ?, ?, ?, ?)");
  const select = db.prepare("select number, status, lines, total from orders where id = ?");
  const update = db.prepare("update orders set lines = ?, total = ? where id = ?");
  const pay = db.prepare("update orders set status = 'paid' where id = ?");
  const page = db.prepare("select * from orders where customer = ? order by createdAt desc limit 20");
  const findReceipt = db.prepare("select result from receipts where key = ?");
  const addReceipt = db.prepare("insert into receipts values (?, ?, ?)");
  const addEvent = db.prepare("insert into events (id, event) values (?, ?)");
  const addTimer = db.prepare("insert into timers values (?, 'expiry', ?)");
  const addTask = db.prepare("insert into tasks values (?, ?, ?, null)");
  const leaseTask = db.prepare("update tasks set leasedUntil = ? where key = ? returning input");
  const removeTask = db.prepare("delete from tasks where key = ?");

  const parsed = (row: unknown) => ({ ...(row as Row), lines: JSON.parse((row as Row).lines) as Line[] });
  const once = (key: string, change: () => unknown) =>
    write(() => findReceipt.get(key) ?? addReceipt.run(key, JSON.stringify(change() ?? null), Date.now()));
  const create = (id: string, number: number, customer: string, lines: Line[], status: string) =>
    insert.run(id, number, customer, Date.now(), status, JSON.stringify(lines), totalOf(lines));
  let lastCharge: Promise<unknown> = Promise.resolve();
  const charge = async (task: number, id: string) => {
    await write(() => leaseTask.get(Date.now() + 10_000, task));
    await write(() => [removeTask.run(task), pay.run(id)]);
  };
  return {
    fill: (id, number, customer, lines) => write(() => create(id, number, customer, lines, "paid")),
    async place(id, number, customer, lines, key) {
      await once(key, () => {
        create(id, number, customer, lines, "new");
        addTimer.run(id, Date.now() + DAY_MS);
        addTask.run(number, id, JSON.stringify({ cents: totalOf(lines) }));
      });
      lastCharge = charge(number, id);
    },
    add: (id, line, key) =>
      once(key, () => {
        const order = parsed(select.get(id));
        const total = order.total + totalOf([line]);
        update.run(JSON.stringify([...order.lines.slice(-4), line]), total, id);
        addEvent.run(id, JSON.stringify({ added: line.sku }));
        return total;
      }),
    view: async (id) => parsed(select.get(id)),
    list: async (customer) => page.all(customer).map(parsed),
    async effects(id) {
      const rowsOf = (table: string) => db.prepare(`select * from ${table} where id = ? order by rowid`).all(id);
      const events = rowsOf("events").map((row) => JSON.parse((row as { event: string }).event));
      return { events, timers: rowsOf("timers").length, tasks: rowsOf("tasks").length };
    },
    stop: () => lastCharge.then(() => db.close()),
  };
}
