import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type * as flotilla from "../src/index.ts";

// Indexes beside SQLite, in alternating turns: npm run build && npx tsx bench/indexes.ts <folder> [objects...]
// The folder is one in which `npm install better-sqlite3` was run.

const { open } = (await import("../dist/index.js" as string)) as typeof flotilla;
const [rivals = ".", ...sizes] = process.argv.slice(2);
const Database = createRequire(resolve(rivals, "index.js"))("better-sqlite3");
const STATUSES = ["new", "paid", "sent", "done"];
const OUTSTANDING = 64;
const TURN_MS = 500;
/** The first turns warm up. */
const TURNS = { warming: 4, measured: 4 };

class Order {
  static indexes = { byStatus: ["status", "changedAt"], byTotal: ["total"] } as const;
  status = "";
  changedAt = 0;
  total = 0;
  views = 0;
  change(status: string, changedAt: number, total: number) {
    Object.assign(this, { status, changedAt, total });
  }
  view() {
    this.views++;
  }
}

/** The same operations for both. `at` chooses an object. */
type Subject = Record<"page of 50" | "write of two keys" | "write of no key", (at: number) => Promise<unknown>>;

/** Stands for the time. */
let changes = 0;
const random = (below: number) => Math.floor(Math.random() * below);
const anyStatus = () => STATUSES[random(STATUSES.length)] as string;

/** WAL, flushed at each commit, and one commit for each iteration of the event loop. */
function sqlite(folder: string): Subject {
  const db = new Database(join(folder, "orders.db"));
  db.exec(`pragma journal_mode = WAL; pragma synchronous = FULL; pragma cache_size = -65536;
    create table orders (id text primary key, status text, changedAt integer, total integer, views integer) without rowid;
    create index byStatus on orders (status, changedAt); create index byTotal on orders (total)`);
  const page = db.prepare("select * from orders where status = ? and changedAt < ? order by changedAt desc limit 50");
  const view = db.prepare("update orders set views = views + 1 where id = ?");
  const change = db.prepare(`insert into orders values (?, ?, ?, ?, 0) on conflict (id) do
    update set status = excluded.status, changedAt = excluded.changedAt, total = excluded.total`);
  let committed: Promise<void> | undefined;
  const write = (statement: () => void) => {
    committed ??= new Promise((done) => {
      db.exec("begin");
      setImmediate(() => {
        committed = undefined;
        done(void db.exec("commit"));
      });
    });
    statement();
    return committed;
  };
  return {
    "page of 50": async () => page.all(anyStatus(), random(changes)),
    "write of two keys": (at) => write(() => change.run(`o${at}`, anyStatus(), ++changes, random(1e6))),
    "write of no key": (at) => write(() => view.run(`o${at}`)),
  };
}

async function callsIn(ms: number, call: () => Promise<unknown>): Promise<{ calls: number; ms: number }> {
  const began = performance.now();
  let calls = 0;
  const loop = async () => {
    for (; performance.now() < began + ms; calls++) await call();
  };
  await Promise.all(Array.from({ length: OUTSTANDING }, loop));
  return { calls, ms: performance.now() - began };
}

async function compare(objects: number, folder: string): Promise<void> {
  await using app = await open({ Order }, { directory: join(folder, "flotilla") });
  const order = (at: number) => app.Order.get(`o${at}`);
  const ours: Subject = {
    "page of 50": () =>
      app.Order.find("byStatus", { where: [anyStatus()], to: random(changes), reverse: true, limit: 50 }),
    "write of two keys": (at) => order(at).change(anyStatus(), ++changes, random(1e6)),
    "write of no key": (at) => order(at).view(),
  };
  const subjects = [ours, sqlite(folder)];
  for (const subject of subjects) {
    changes = 0;
    let next = 0;
    const fill = async () => {
      while (next < objects) await subject["write of two keys"](next++);
    };
    await Promise.all(Array.from({ length: 1_000 }, fill));
  }
  for (const load of Object.keys(ours) as (keyof Subject)[]) {
    const rates = [0, 0];
    for (let turn = -TURNS.warming; turn < TURNS.measured; turn++) {
      for (const [at, subject] of subjects.entries()) {
        const { calls, ms } = await callsIn(TURN_MS, () => subject[load](random(objects)));
        if (turn >= 0) rates[at] = (rates[at] ?? 0) + (1_000 * calls) / ms / TURNS.measured;
      }
    }
    const [own = 0, rival = 0] = rates.map(Math.round);
    console.log(`${objects} objects, ${load}: ${own} a second, SQLite ${rival}, ratio ${(own / rival).toFixed(2)}`);
  }
}

for (const objects of sizes.length > 0 ? sizes.map(Number) : [10_000, 1_000_000]) {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-indexes-"));
  await compare(objects, folder).finally(() => rmSync(folder, { recursive: true, force: true }));
}
