import { readFileSync } from "node:fs";
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { type Any, releases } from "./deploy.ts";

// What a migration costs, and what is reported about versions and undeclared fields.

let encodings = 0;
class Counted {}
const encode = () => ++encodings && "";

class Cart {
  static classes = { Counted: { class: Counted, encode, decode: () => new Counted() } };
  limit = 1;
  items: Any[] = [];
  price = { amount: 3 };
  scores = [1, 2];
  hashes = [Uint8Array.of(1)];
  bulk = new Map<number, Counted>();
  fill(count = 0) {
    this.items.push({ id: "a" }, { id: "b" });
    for (let at = 0; at < count; at++) this.bulk.set(at, new Counted());
  }
  view() {
    return this.items;
  }
}

test.each(["limit", "items"])(
  "a migration that reads %s encodes another collection no more often than a load",
  async (field) => {
    const { deploy } = releases();
    await (await deploy(Cart)).fill(1_000);
    const Next = new Function(
      "Cart",
      `return class extends Cart { static version = 1; migrate(from, old) { old.${field}; } }`,
    )(Cart);
    const counts = [];
    for (const Class of [Cart, Next]) {
      const cart = await deploy(Class);
      encodings = 0;
      await cart.view();
      counts.push(encodings);
    }
    expect(counts[1]).toBe(counts[0]);
  },
);

test("reading a field of old for each of its items encodes each item a fixed number of times", async () => {
  class Next extends Cart {
    static version = 2;
    migrate(_from: number, old: Any) {
      for (const key of old.bulk.keys()) old.bulk.get(key);
    }
  }
  const perItem = [];
  for (const count of [1_000, 4_000]) {
    const { deploy } = releases();
    await (await deploy(Cart)).fill(count);
    const cart = await deploy(Next);
    encodings = 0;
    await cart.view();
    perItem.push(encodings / count);
  }
  expect(perItem[1]).toBe(perItem[0]);
});

test("old prints its values", async () => {
  let text = "";
  const { deploy } = releases();
  await (await deploy(Cart)).fill();
  class Next extends Cart {
    static version = 1;
    migrate(_from: number, old: object) {
      text = inspect(old);
    }
  }
  await (await deploy(Next)).view();
  expect(text).toContain("limit: 1");
});

test.each([
  [2, 1, true],
  [2, 2, true],
  [2, 3, false],
  [2, undefined, false],
  [0, 0, false],
])("a base class of version %i and a subclass of version %s: warns is %s", async (base, own, warns) => {
  const { deploy, warnings } = releases();
  class Account {
    static version = base;
    migrate() {}
  }
  class Savings extends Account {}
  Object.assign(Savings, own !== undefined && { version: own });
  await deploy(class extends Savings {});
  expect(warnings).toEqual(warns ? [expect.stringMatching(/of Savings.*of its base class.*raise both/)] : []);
});

class Customer {
  name = "";
  set(values: object) {
    Object.assign(this, values);
  }
}

test.each([
  [undefined, { town: "Ulm", email: "ada@example.com" }],
  [0, { town: "Ulm", email: "ada@example.com", city: "Ulm" }],
])("with compatibleSince %s, a migration keeps the added fields that it should", async (compatibleSince, fields) => {
  const { open, deploy, warnings } = releases();
  await (await deploy(Customer)).set({ email: "ada@example.com", city: "Ulm" });
  class Next {
    static version = 1;
    static compatibleSince = compatibleSince;
    town = "";
    migrate(_from: number, old: Any) {
      this.town = old.city;
    }
  }
  const { Thing } = await open(Next);
  await Thing.migrateAll();
  expect(await Thing.fields("1")).toEqual(fields);
  expect(warnings).toEqual([]);
});

test("a field that a higher version has deleted stays refused after an older release has lowered the version", async () => {
  const { deploy } = releases();
  class Second extends Customer {
    credit?: number = 0;
  }
  class Third extends Second {
    static version = 1;
    static compatibleSince = 0;
    migrate() {}
    close() {
      delete this.credit;
    }
  }
  await (await deploy(Second)).set({ credit: 500 });
  await (await deploy(Third)).close();
  await (await deploy(Customer)).set({ name: "Ada" });
  await expect((await deploy(Second)).set({})).rejects.toThrow(/version 1 of Second.*lacks the field credit/);
});

test("the manual's rename keeps the amount in a later migration", async () => {
  const { Original, Expanded, Contracted } = await import("../../../../examples/rename-field.ts");
  const { deploy, warnings } = releases();
  for (const Order of [Original, Expanded, Contracted]) await (await deploy(Order)).add(10);
  class Next extends Contracted {
    static override version = 2;
  }
  expect(await (await deploy(Next)).due()).toBe(30);
  expect(warnings).toEqual([]);
});

test("the manual's migrations give no warning", async () => {
  const page = readFileSync(new URL("../../../../docs/objects/migrations.md", import.meta.url), "utf8");
  const sources = page.match(/^class \w+ \{$.*?^\}$/gms) ?? [];
  const stored: Record<string, object> = {
    Warehouse: { items: new Map([["bolt", 7]]) },
    Order: { total: 30 },
  };
  const classes: Any[] = sources.map((source) => new Function(`return ${source}`)());
  expect(classes.map(({ name }) => name)).toEqual(Object.keys(stored));
  for (const Next of classes) {
    const { open, deploy, warnings } = releases();
    class First {
      fill() {
        Object.assign(this, stored[Next.name]);
      }
    }
    await (await deploy(First)).fill();
    warnings.length = 0;
    expect(await (await open(Next)).Thing.migrateAll()).toMatchObject({ objects: 1, failed: [] });
    expect(warnings).toEqual([]);
  }
});
