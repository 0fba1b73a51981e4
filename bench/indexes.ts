import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { forEachIndex } from "../src/tools/bench/harness/clients.ts";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { listOf, option } from "../src/tools/bench/harness/options.ts";
import { integer, parseFlag } from "../src/tools/text/parsers.ts";
import { loadBuild } from "./helpers/build.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, runScript, SCRIPT_TIMES } from "./helpers/script.ts";
import { rateOf, strictLoop } from "./helpers/strict-loop.ts";
import { openDatabase } from "./objects/database.ts";

const STATUSES = ["new", "paid", "sent", "done"];
const OUTSTANDING = 64;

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
type Subject = Record<
  "page of 50" | "filtered page of 50" | "sum" | "write of two keys" | "write of no key",
  (at: number) => Promise<unknown>
>;

/** Stands for the time. */
let changes = 0;
const random = (below: number) => Math.floor(Math.random() * below);
const anyStatus = () => STATUSES[random(STATUSES.length)] as string;

function sqlite(module: string, folder: string): Subject {
  const { connection: db, write } = openDatabase(module, join(folder, "orders.db"));
  db.exec(`
    create table orders (id text primary key, status text, changedAt integer, total integer, views integer) without rowid;
    create index byStatus on orders (status, changedAt); create index byTotal on orders (total)`);
  const page = db.prepare("select * from orders where status = ? and changedAt < ? order by changedAt desc limit 50");
  const filtered = db.prepare(
    "select * from orders indexed by byTotal where total >= ? and status = ? order by total limit 50",
  );
  const sum = db.prepare("select sum(total) from orders where status = ?");
  const view = db.prepare("update orders set views = views + 1 where id = ?");
  const change = db.prepare(`insert into orders values (?, ?, ?, ?, 0) on conflict (id) do
    update set status = excluded.status, changedAt = excluded.changedAt, total = excluded.total`);
  return {
    "page of 50": async () => page.all(anyStatus(), random(changes)),
    "filtered page of 50": async () => filtered.all(random(1e6), anyStatus()),
    sum: async () => sum.all(anyStatus()),
    "write of two keys": (at) => write(() => change.run(`o${at}`, anyStatus(), ++changes, random(1e6))),
    "write of no key": (at) => write(() => view.run(`o${at}`)),
  };
}

await runScript({
  name: "indexes",
  summary: "indexes beside SQLite, in one process",
  positionals: "[folder in which `npm install better-sqlite3` was run] [objects...]",
  options: {
    ...SCRIPT_TIMES,
    warmUp: { ...SCRIPT_TIMES.warmUp, quick: "0.2" },
    seconds: { ...SCRIPT_TIMES.seconds, quick: "0.3" },
    objects: option(listOf(integer(1, 1e9)), "numbers of objects, unless arguments give them", "10000,500000", "10000"),
  },
  async run(context, { runs, seconds, warmUp, objects: usualSizes }) {
    const [rivals, ...texts] = context.positionals;
    const sizes = texts.map((text) => parseFlag("objects", text, integer(1, 1e9)));
    const module = resolve(rivals ?? ".", "node_modules/better-sqlite3");
    const hasRival = existsSync(module);
    const given = rivals === undefined ? "" : `, got "${rivals}"`;
    if (!hasRival) context.skip(`sqlite: the first argument must name a folder with better-sqlite3${given}`);
    const { open } = await loadBuild(BUILD);
    for (const objects of sizes.length > 0 ? sizes : usualSizes) {
      await using folder = await subfolder(context);
      await using app = await open({ Order }, { directory: join(folder.path, "flotilla") });
      const order = (at: number) => app.Order.get(`o${at}`);
      const ours: Subject = {
        "page of 50": () =>
          app.Order.find("byStatus", { where: [anyStatus()], to: random(changes), reverse: true, limit: 50 }),
        "filtered page of 50": () =>
          app.Order.find("byTotal", { from: random(1e6), filter: { status: anyStatus() }, limit: 50 }),
        sum: () => app.Order.sum("byStatus", "total", { where: [anyStatus()] }),
        "write of two keys": (at) => order(at).change(anyStatus(), ++changes, random(1e6)),
        "write of no key": (at) => order(at).view(),
      };
      const subjects = Object.entries({ direct: ours, ...(hasRival && { sqlite: sqlite(module, folder.path) }) });
      for (const [, subject] of subjects) {
        changes = 0;
        await forEachIndex(objects, 1_000, subject["write of two keys"]);
      }
      for (const load of Object.keys(ours) as (keyof Subject)[]) {
        const measure = async (subject: Subject, length: number) => {
          const run = await strictLoop(() => subject[load](random(objects)), {
            outstanding: load === "sum" ? 1 : OUTSTANDING,
            warmUp: 0,
            seconds: length,
          });
          return { figures: { "calls/s": rateOf(run) } };
        };
        for (const [, subject] of subjects) await measure(subject, warmUp);
        const contestants = subjects.map(([series, subject]) => ({ series, run: () => measure(subject, seconds) }));
        await compareWithFirst(context, { parameters: { objects, load }, runs }, contestants);
      }
    }
  },
});
