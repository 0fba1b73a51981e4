import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "libsql";
import { expect, onTestFinished, test, vi } from "vitest";
import { mirror } from "../../../../examples/history/mirror.ts";
import { Product } from "../../../../examples/history/product.ts";
import { positionIn, type Sql } from "../../../../examples/history/tables.ts";
import { type ClassObjects, RaftError } from "../../../../src/index.ts";
import { BEGIN } from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { all } from "./entries.ts";

type Products = ClassObjects<typeof Product>;

class Unrecorded extends Product {
  static override history = false;
}

function connect(file = ":memory:"): Database.Database {
  const sql = new Database(file);
  sql.exec("pragma synchronous = off");
  onTestFinished(() => void sql.close());
  return sql;
}

/** A connection that calls `before` ahead of each statement that writes. */
function observed(sql: Sql, before: (statement: string) => void): Sql {
  return {
    exec: (statements) => [before(statements), sql.exec(statements)],
    prepare: (statement) => ({
      run: (...values) => [before(statement), sql.prepare(statement).run(...values)],
      get: () => sql.prepare(statement).get(),
    }),
  };
}

/** Runs the mirror during the work and until it has caught up, and compares the tables with the objects. */
async function expectMirrored(products: Products, sql: Database.Database, work = async () => {}, used: Sql = sql) {
  const stopping = new AbortController();
  const mirroring = mirror(products, used, stopping.signal);
  const caughtUp = async () => {
    const last = (await all(products.changes())).at(-1)?.position ?? 0;
    // If the mirror fails, the poll outlives the test, and libsql aborts the process when a closed connection is used.
    const hasCaughtUp = () => !sql.open || (!sql.inTransaction && (positionIn(sql) ?? -1) >= last);
    await Promise.race([mirroring, expect.poll(hasCaughtUp, { interval: 1, timeout: 10_000 }).toBeTruthy()]);
  };
  await caughtUp();
  await work();
  await caughtUp();
  stopping.abort();
  await mirroring;

  const { ids } = await products.list();
  const views = await Promise.all(ids.map(async (id) => ({ id, ...(await products.get(id).view()) })));
  const rowsOf = (table: string) => sql.prepare(`select * from ${table} order by 1, 2`).raw().all();
  expect(rowsOf("products")).toEqual(views.map(({ id, name, cents }) => [id, name, cents]));
  expect(rowsOf("stock")).toEqual(views.flatMap(({ id, stock }) => [...stock].sort().map((row) => [id, ...row])));
}

/** Has objects that are older than the history. */
async function openShop() {
  const first = await openInMemory({ Product: Unrecorded });
  for (const id of ["changed", "deleted", "erased", "untouched"]) {
    await first.Product.get(id).offer(id, 250);
    await first.Product.get(id).setStock("Lyon", 1);
  }
  await first.stop();
  const app = await openInMemory({ Product }, { from: first });
  await app.Product.get("changed").setPrice(1);
  return app;
}

async function changeAll(products: Products): Promise<void> {
  await Promise.all([
    products.get("changed").setStock("Oslo", 2),
    products.get("changed").setStock("Lyon", 0),
    products.delete("deleted"),
    products.get("erased").setPrice(3),
    products.erase("erased"),
    products.get("created").setStock("Rome", 4),
    products.get("omitted").offer("x".repeat(70_000), 5),
    products.get("gone").offer("x".repeat(70_000), 6),
    products.delete("gone"),
  ]);
}

test("the mirror follows every kind of entry, and resumes after a kill before any statement", async () => {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-mirror-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await using app = await openShop();
  const file = join(folder, "reports.db");
  const sql = connect(file);
  sql.exec("pragma journal_mode = wal; create table other (a)");
  // A kill leaves the files as they are at that moment.
  const images: string[] = [];
  const keepImage = () => {
    images.push(join(folder, `${images.length}.db`));
    for (const suffix of ["", "-wal"]) copyFileSync(file + suffix, images.at(-1) + suffix);
  };
  await expectMirrored(app.Product, sql, () => changeAll(app.Product), observed(sql, keepImage));
  expect(images.length).toBeGreaterThan(50);
  for (const image of images) await expectMirrored(app.Product, connect(image));
});

test("the mirror misses nothing that changes while it copies the objects", async () => {
  await using app = await openShop();
  const sql = connect();
  let changing: Promise<void> | undefined;
  const changeOnce = (statement: string) => {
    if (statement.includes("insert into stock")) changing ??= changeAll(app.Product);
  };
  await expectMirrored(app.Product, sql, async () => changing, observed(sql, changeOnce));
  expect(await app.Product.exists("created")).toBe(true);
});

test("the mirror fills the tables again if its entries are gone, also if no entry is left", async () => {
  await using app = await openShop();
  const sql = connect();
  await expectMirrored(app.Product, sql);
  await changeAll(app.Product);
  await app.Product.dropHistory();
  await expectMirrored(app.Product, sql, () => app.Product.get("changed").setPrice(9));
});

test("the mirror fills the tables again if a restore has discarded its position", async () => {
  const sql = connect();
  await using abandoned = await openShop();
  await expectMirrored(abandoned.Product, sql, () => changeAll(abandoned.Product));
  const cluster = new MemoryCluster();
  await using restored = await cluster.openMany({ Product });
  await restored.Product.get("kept").offer("kept", 1);
  await cluster.store.propose([BEGIN, "", "id", cluster.time, "a restore"]);
  await restored.Product.get("later").offer("later", 2);
  await expectMirrored(restored.Product, sql);
});

test("the mirror outlasts an outage while it reads the objects", async () => {
  await using app = await openShop();
  const list = vi.spyOn(app.Product, "list").mockRejectedValueOnce(new RaftError("ERR_NOT_LEADER", "no leader"));
  await expectMirrored(app.Product, connect());
  expect(list.mock.settledResults[0]?.type).toBe("rejected");
});

test("the mirror rejects with an error of the database, and leaves no transaction open", async () => {
  await using app = await openShop();
  const sql = connect();
  const failing = observed(sql, (statement) => {
    if (statement.includes("into mirror")) throw new Error("the disk is full");
  });
  await expect(mirror(app.Product, failing, new AbortController().signal)).rejects.toThrow("the disk is full");
  expect(sql.prepare("select * from products").all()).toEqual([]);
  await expectMirrored(app.Product, sql);
});
