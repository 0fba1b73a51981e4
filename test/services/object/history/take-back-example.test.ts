import { describe, expect, test } from "vitest";
import { Product } from "../../../../examples/history/product.ts";
import { takeBack } from "../../../../examples/history/take-back.ts";
import type { ClassObjects, HistoryEntry } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { all } from "./entries.ts";

class Flexible extends Product {
  tags = new Set(["old"]);

  assign(fields: object, removed = ""): void {
    Object.assign(this, fields);
    Reflect.deleteProperty(this, removed);
  }

  fields(): object {
    return { ...this };
  }
}

class Unrecorded extends Flexible {
  static override history = false;
}

const BAD = { by: "bad" };
const isBad = ({ by }: HistoryEntry) => by === BAD.by;
const run = async (products: ClassObjects<typeof Product>, isChosen = isBad) =>
  (await all(takeBack(products, new Date(0), isChosen))).map(({ entry, reason }) => `${entry.id}: ${reason}`);

describe.each([
  ["small", 0],
  ["large", 3_000],
])("the take-back, in a %s object that is older than its history", (_, padding) => {
  async function openShop() {
    const first = await openInMemory({ Product: Unrecorded });
    const stock = new Map(Object.entries({ Lyon: 1, Oslo: 2 }));
    await first.Product.get("a").assign({ name: "a", cents: 250, stock, padding: "x".repeat(padding) });
    await first.stop();
    const app = await openInMemory({ Product: Flexible }, { from: first });
    return { app, good: app.Product.get("a"), bad: app.Product.get("a", BAD) };
  }

  test("restores fields and keys, keeps other changes, and does nothing when it is repeated", async () => {
    const shop = await openShop();
    await using app = shop.app;
    const { good, bad } = shop;
    const before = await good.fields();
    await bad.setPrice(0);
    await bad.setPrice(1);
    await bad.setStock("Lyon", 0);
    await bad.setStock("Rome", 9);
    await bad.assign({ tags: new Set(["new"]), added: undefined }, "padding");
    await bad.assign({ tags: null });
    await good.setStock("Oslo", 3);
    expect(await run(app.Product)).toEqual([]);
    expect(await good.fields()).toStrictEqual({ ...before, stock: new Map(Object.entries({ Lyon: 1, Oslo: 3 })) });

    await good.setPrice(1);
    const entries = await all(app.Product.changes());
    expect(await run(app.Product)).toEqual([]);
    expect(await all(app.Product.changes())).toEqual(entries);
  });

  test("takes back a first entry, whose other fields and keys are omitted or change later", async () => {
    const shop = await openShop();
    await using app = shop.app;
    await shop.good.assign({ manual: "x".repeat(70_000) });
    await app.Product.dropHistory();
    await shop.bad.setStock("Lyon", 5);
    await shop.good.setStock("Oslo", 3);
    expect(await run(app.Product)).toEqual([]);
    expect((await shop.good.view()).stock).toEqual(new Map(Object.entries({ Lyon: 1, Oslo: 3 })));
  });

  test("continues a run that has ended early", async () => {
    const shop = await openShop();
    await using app = shop.app;
    for (const cents of [0, 1, 0]) await shop.bad.setPrice(cents);
    await run(app.Product, ({ position }) => position === 3);
    expect((await shop.good.view()).cents).toBe(1);
    expect([await run(app.Product), (await shop.good.view()).cents]).toEqual([[], 250]);
  });

  test("leaves what was changed later, also to the same value, and the rest of that call", async () => {
    const shop = await openShop();
    await using app = shop.app;
    const { good, bad } = shop;
    await bad.assign({ name: "b" });
    await bad.assign({ name: "c", cents: 0 });
    await bad.setStock("Lyon", 5);
    for (const cents of [7, 0]) await good.setPrice(cents);
    await good.assign({ stock: null });
    const before = await good.fields();
    const left = ["stock.Lyon", "cents", "name"].map((path) => `a: ${path} was changed later`);
    expect([await run(app.Product), await run(app.Product), await good.fields()]).toEqual([left, left, before]);
  });

  test("leaves what changes, or is deleted or erased, between reading the history and the call", async () => {
    for (const [interfere, reason, cents] of [
      ["setPrice", "has another value", 7],
      ["delete", "does not exist", undefined],
      ["erase", "does not exist", undefined],
    ] as const) {
      const shop = await openShop();
      await using app = shop.app;
      await shop.bad.setPrice(0);
      let checks = 0;
      const left = await run(app.Product, () => {
        if (++checks === 2) void (interfere === "setPrice" ? shop.good.setPrice(7) : app.Product[interfere]("a"));
        return true;
      });
      expect(left).toEqual([expect.stringContaining(reason)]);
      expect((await app.Product.exists("a")) ? (await shop.good.view()).cents : undefined).toBe(cents);
    }
  });
});

test("the take-back reports creations, deletions and omitted values", async () => {
  await using app = await openInMemory({ Product: Flexible });
  for (const id of ["deleted", "omitted", "replaced"]) await app.Product.get(id).offer(id, 250);
  await app.Product.get("created", BAD).offer("created", 0);
  await app.Product.delete("deleted", BAD);
  await app.Product.get("omitted", BAD).offer("x".repeat(70_000), 0);
  await app.Product.get("replaced", BAD).setPrice(0);
  await app.Product.delete("replaced");
  await app.Product.get("replaced").offer("another", 0);
  const entries = await all(app.Product.changes());
  expect(await run(app.Product)).toEqual([
    "created: the call has created the object",
    "deleted: the call has deleted the object",
    expect.stringMatching(/^omitted: .* has omitted a value/),
    "replaced: the object was deleted later",
  ]);
  expect(await all(app.Product.changes())).toEqual(entries);
});
