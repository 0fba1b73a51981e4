import { expect, onTestFinished, test } from "vitest";
import { emit, PermanentError, type ScheduleOptions, schedule } from "../../../src/index.ts";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { all } from "../object/history/entries.ts";
import { QUIET } from "../object/work/common.ts";
import { senderOf, visit } from "./visitor.ts";

class InEuros {
  static history = true;
  price = 0;
  discount = 0;
  padding = "";
  set(values: object): void {
    Object.assign(this, values);
  }
}

class InCents extends InEuros {
  static version = 1;
  migrate(): void {
    if (this.price < 0) throw new Error("a negative price");
    this.price *= 100;
    this.discount *= 100;
    emit("migrated");
    schedule(this, "set", { in: 1e9 }, {});
  }
}

async function openMigrating(values: object) {
  const old = await openInMemory({ Invoice: InEuros });
  await old.Invoice.get("a").set(values);
  await old.stop();
  const app = await openInMemory({ Invoice: InCents }, { ...QUIET, from: old });
  onTestFinished(() => app.stop());
  return { app, page: await visit(senderOf(dashboard(app)), "/object?class=Invoice&id=a") };
}

test.each([0, 3_000])("an edit before the migration stores what its preview shows (padding %i)", async (length) => {
  const stored = { price: 5, discount: 2, padding: "x".repeat(length) };
  const { app, page } = await openMigrating(stored);
  expect(page.text).toContain("awaits its migration from version 0 to 1");
  const form = await page.click("Edit", 1);
  expect(form.html).toMatch(/<textarea[^>]*>\s*200</);
  const preview = await form.submit("Review…", { value: "700" });
  expect(preview.text).toMatch(/price\s+5 → 500.*discount\s+200 → 700/s);
  expect(await app.Invoice.fields("a")).toEqual(stored);
  expect(await all(app.Invoice.timers("a"))).toEqual([]);
  expect((await preview.submit("Save")).text).not.toContain("awaits");
  expect(await app.Invoice.fields("a")).toEqual({ ...stored, price: 500, discount: 700 });
  expect(await all(app.Invoice.timers("a"))).toHaveLength(1);
  const migration = await (await visit(senderOf(dashboard(app)), page.path)).click("Take back…", 1);
  expect(migration.text).toMatch(/Taking back discount, price would not.*it is a migration/);
});

test("the page offers an edit of exactly the fields that the migration leaves", async () => {
  class Renamed {
    static version = 1;
    cents = 0;
    migrate(): void {
      this.cents = 500;
    }
  }
  const old = await openInMemory({ Invoice: InEuros });
  await old.Invoice.get("a").set({ price: 5 });
  await old.stop();
  const app = await openInMemory({ Invoice: Renamed }, { ...QUIET, from: old });
  onTestFinished(() => app.stop());
  const page = await visit(senderOf(dashboard(app)), "/object?class=Invoice&id=a");
  expect((await page.click("Edit", 0)).html).toMatch(/<textarea[^>]*>\s*500</);
  expect(page.html.match(/field=\w+/g)).toEqual(["field=cents"]);
});

test("the page tells of a migration that changes no field, and of one that fails", async () => {
  expect((await openMigrating({ padding: "x" })).page.text).toMatch(/awaits its migration.*No field/s);
  const { page } = await openMigrating({ price: -1 });
  expect(page.status).toBe(200);
  expect(page.text).toMatch(/a negative price.*price\s+-1/s);
  expect(page.text).not.toMatch(/Edit|Call a method/);
  expect(page.text).toContain("Erase…");
});

test("lists and downloads have only migrated values, and store no migration", async () => {
  const { app } = await openMigrating({ price: 5 });
  await app.Invoice.get("b").set({ price: 700 });
  const go = (path: string) => visit(senderOf(dashboard(app)), path);
  for (const query of ["", "&prefix=a", "&field0=price&test0=is&value0=500"])
    expect((await go(`/objects.csv?class=Invoice${query}`)).html).toMatch(/^a,500,/m);
  expect((await go("/objects?class=Invoice&sum=price")).text).toContain("Total of price: 1,200");
  expect(await app.Invoice.fields("a")).toMatchObject({ price: 5 });
  expect(await all(app.Invoice.timers("a"))).toEqual([]);
});

test("after a rollback, nothing lists the later objects or advises migrateAll", async () => {
  class Later {
    static version = 1;
    cents = 500;
    migrate(): void {}
    add(): void {
      this.cents++;
    }
  }
  const later = await openInMemory({ Invoice: Later });
  await later.Invoice.get("a").add();
  await later.stop();
  await using app = await openInMemory({ Invoice: InEuros }, { ...QUIET, from: later });
  const go = (path: string) => visit(senderOf(dashboard(app)), path);
  const { text } = await go("/");
  expect(text).toMatch(/higher version.*deploy/s);
  expect(text).not.toContain("migrateAll");
  await expect(go("/objects.csv?class=Invoice")).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
});

test.each([false, true])("an entry of an earlier version is not offered (migrated: %s)", async (isMigrated) => {
  const old = await openInMemory({ Invoice: InEuros });
  for (const padding of "xy") await old.Invoice.get("a").set({ padding });
  await old.stop();
  await using app = await openInMemory({ Invoice: InCents }, { ...QUIET, from: old });
  if (isMigrated) await app.Invoice.migrateAll();
  const take = async () => (await visit(senderOf(dashboard(app)), "/object?class=Invoice&id=a")).click("Take back…");
  const { text, html } = await take();
  expect(text).toMatch(/cannot be taken back.*version 0.*version 1/s);
  expect(html).not.toContain("<form");
  await app.Invoice.get("a").set({ padding: "z" });
  expect((await (await take()).submit("Take back")).text).toContain("Took the entry back");
});

const HOUR_MS = 3_600_000;

class Job {
  isBroken = true;
  runs = 0;
  start(when: ScheduleOptions): void {
    schedule(this, "run", when);
  }
  repair(): void {
    this.isBroken = false;
  }
  run(): void {
    if (this.isBroken) throw new PermanentError("broken");
    this.runs++;
  }
}

test.each<[string, ScheduleOptions[], number]>([
  ["an interval", [{ every: HOUR_MS }], 29],
  ["a cron expression", [{ cron: "0 */6 * * *", timeZone: "Europe/Berlin" }], 4],
  ["a timer that skips them", [{ every: HOUR_MS, skipMissed: true }], 0],
  ["several timers", [{ every: HOUR_MS }, { cron: "0 * * * *" }, { cron: "0 * * * *" }, { in: 1 }], 87],
])("the preview of a retry counts the missed runs of %s", async (_, timers, missed) => {
  await using app = await openInMemory({ Job }, { ...QUIET, now: new Date("2027-01-01T00:00Z") });
  const jobs = timers.map((_, id) => app.Job.get(String(id)));
  await Promise.all(timers.map((when, id) => jobs[id]?.start(when)));
  await app.clock.advance(30.5 * HOUR_MS);
  await Promise.all(jobs.map((job) => job.repair()));
  const list = await visit(senderOf(dashboard(app)), "/timers?state=failed");
  const preview = await list.click(timers.length === 1 ? "Retry…" : "Retry all…");
  expect(/(\d+) missed runs will follow/.exec(preview.text)?.[1] ?? "0").toBe(String(missed));
  await preview.submit(timers.length === 1 ? "Retry 1 timer" : "Retry 4 timers");
  await app.clock.advance(1_000);
  let runs = 0;
  for (const id of timers.keys()) runs += (await app.Job.fields(String(id)))?.runs ?? 0;
  expect(runs).toBe(timers.length + missed);
});
