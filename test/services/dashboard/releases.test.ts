import { expect, test } from "vitest";
import { emit } from "../../../src/index.ts";
import { MemoryCluster } from "../object/memory-cluster.ts";
import { InEuros, openRelease, openReleases } from "./fixtures/releases.ts";

class WithTax extends InEuros {
  tax = 1;
}

class WithComputedTax extends WithTax {
  static version = 1;
  static compatibleSince = 0;
  migrate(): void {
    this.tax = this.price / 5;
  }
}

test.each([
  ["objects?class=Invoice&sum=price", "Continue counting"],
  ["objects?class=Invoice&field0=price&test0=is&value0=5", "Next objects"],
  ["objects?class=Invoice&index=byBranch", "Next objects"],
])("only its own release continues %s with %j", async (path, label) => {
  const { cluster, euros, cents, slowDown } = await openReleases();
  if (label === "Continue counting") slowDown();
  const first = await euros.go(`/ops/${path}`);
  const { path: next } = await first.click(label);
  expect((await (await openRelease(cluster, InEuros)).go(next)).status).toBe(200);
  for (const other of [cents, await openRelease(cluster, WithTax)]) {
    const refusal = await other.go(next);
    expect(refusal).toMatchObject({ status: 409, text: expect.stringContaining("Another release of Invoice") });
    expect((await refusal.click("Begin again")).path).toBe(first.path);
  }
});

test.each([WithTax, WithComputedTax])("the old release neither lists nor totals a field of %o", async (Next) => {
  const { euros, cents } = await openReleases(Next);
  for (const id of ["0", "1", "2"]) await cents.app.Invoice.get(id).set({ tax: 2 });
  await euros.app.Invoice.get("1").set({ price: 6, note: "added by a method" });
  const csv = await euros.go("/ops/objects.csv?class=Invoice");
  expect(csv.html.split("\n", 3)).toEqual(["id,branch,price,note", "0,north,5,", "1,north,6,added by a method"]);
  for (const filter of ["", "&field0=branch&test0=is&value0=north"]) {
    const total = await euros.go(`/ops/objects?class=Invoice&sum=tax${filter}`);
    expect(total).toMatchObject({ status: 400, text: expect.stringContaining('has the field "tax"') });
  }
  const list = await cents.go("/ops/objects?class=Invoice&field0=tax&test0=is&value0=2");
  expect((await euros.go((await list.click("Download CSV")).path)).status).toBe(400);
  expect((await cents.go("/ops/objects.csv?class=Invoice")).html).toMatch(/^id,branch,price,tax,note\n0,north,5,2,\n/);
});

test("a field that a method assigns has one total with and without an index, although the next release declares it", async () => {
  class Assigning extends InEuros {
    declare tax: number;
    override set(): void {
      this.tax = 5;
    }
  }
  const { cluster, cents } = await openReleases(WithTax);
  await cents.app.Invoice.migrateAll();
  const more = Array.from({ length: 1_000 }, (_, at) => `more ${at}`);
  await Promise.all(more.map((id) => cents.app.Invoice.get(id).set({ price: 1 })));
  const { app, go } = await openRelease(cluster, Assigning);
  for (const id of ["0", "1", "2"]) await app.Invoice.get(id).set({});
  for (const filter of ["", "&field0=branch&test0=is&value0=north"])
    expect((await go(`/ops/objects?class=Invoice&sum=tax${filter}`)).text).toMatch(/Total of tax: 15\D/);
});

test("a release that cannot load migrated objects says so, although they have all its fields", async () => {
  const { euros, cents } = await openReleases();
  expect((await euros.go("/ops/")).text).toContain("Everything is working");
  await cents.app.Invoice.migrateAll();
  expect((await euros.go("/ops/")).text).toMatch(/needs attention.*higher version, which this release cannot use/s);
  expect((await euros.app.allMetrics()).find(({ name }) => name === "flotilla_class_unmigrated")).toMatchObject({
    values: [{ value: 1 }],
  });
  expect((await cents.go("/ops/")).text).toContain("Everything is working");
});

test("a process that stands by for a stuck consumer says that it cannot see it", async () => {
  class Emitting extends InEuros {
    override set(): void {
      emit("changed");
    }
  }
  const cluster = new MemoryCluster();
  const [active, standby] = [await openRelease(cluster, Emitting), await openRelease(cluster, Emitting)];
  const consume = ({ app }: typeof active) =>
    app.consume("mail", () => Promise.reject(new Error("poison")), { leaseMs: 600_000 });
  await consume(active);
  await active.app.Invoice.get("a").set({});
  await expect.poll(async () => (await active.app.health()).problems).toMatchObject([{ code: "consumer-lag" }]);
  await consume(standby);
  expect((await standby.go("/ops/")).text).toMatch(/Not visible from this process.*consumer mail is 1 event behind/s);
});
