import { describe, expect, test } from "vitest";
import { type Any, releases } from "./deploy.ts";

// The rule for `old`: what it refuses, that the advice works, and that a refused migration changes nothing.

class Shop {
  total = 30;
  price = { amount: 3 };
  items = [1, 2];
  alias = this.items;
  stock = new Map<number, { count: number }>();
  gone = { tags: ["a"] };
  staff: { name: string; shop?: object }[] = [];
  fill(count: number) {
    for (let at = 0; at < count; at++) this.stock.set(at, { count: 7 });
    this.staff.push({ name: "Ada", shop: this });
  }
  view() {
    return { ...this, staff: this.staff.map(({ name }) => name) };
  }
}

/** The release that drops `gone`, and adds `result` and `list`. Its `migrate` has this body. */
function next(version: number, body: string) {
  const source = `return class {
    static version = ${version};
    total; price; items; alias; stock; staff; result = null; list = [];
    migrate(from, old) { ${body} }
    view() { return this.result; }
  }`;
  return new Function(source)();
}

const BOTH = "uses both old.price and this.price, which are one object: use only this.price";
const stale = (field: string) => `reads old.${field} after this.${field} has changed.*earlier step.*read this.${field}`;

describe.each([
  ["small", 2],
  ["large", 500],
])("a %s object", (_, count) => {
  async function start() {
    const all = releases();
    const shop = await all.deploy(Shop);
    await shop.fill(count);
    return { ...all, shop };
  }

  test.each([
    [1, "this.price.amount *= 100; old.price;", `${BOTH}.*const before = structuredClone\\(this.price\\)`],
    [1, "old.price; this.price;", BOTH],
    [1, "this.price.amount *= 100; Object.freeze(this.price); old.price;", BOTH],
    [1, "old.price; try { this.price; } catch {}", BOTH],
    [1, "this.price; try { old.price; } catch { throw new Error('other'); }", BOTH],
    [1, "this.result = { old }; this.price.amount *= 100;", BOTH],
    [1, "for (const item of old.alias) this.items.push(item);", "uses both old.alias and this.items"],
    [1, "this.stock.get(0).count++; this.stock.delete(1); old.stock;", "uses both old.stock and this.stock"],
    [1, "old.stock.get(1).count++;", "changes old.stock, which this.stock holds too: write this.stock instead"],
    [1, "old.staff[0].name = 'Eve';", "changes old.staff, which this.staff holds too"],
    [1, "this.result = old.gone; this.result.tags = []; old.gone;", "this.result = structuredClone\\(old.gone\\)"],
    [1, "this.items = old.items; this.items.length = 0; old.items;", "changes old.items, which this.items holds too"],
    [2, "this.total *= 100; this.result = old.total;", stale("total")],
    [2, "this.total *= 100; try { old.total; } catch {}", stale("total")],
    [2, "delete this.total; old.total;", stale("total")],
    [2, "this.items = old.items.map(String); old.items;", stale("items")],
    [2, "this.gone = 1; old.gone;", stale("gone")],
    [2, "this.result = 1; old.result;", stale("result")],
    [2, "this.list.push(1); old.list;", stale("list")],
  ])("is unchanged after version %i is refused for `%s`", async (version, body, problem) => {
    const { shop, open, deploy } = await start();
    const before = await shop.view();
    const { Thing } = await open(next(version, body));
    const message = expect.stringMatching(`nothing was changed.*${problem}`);
    // The second call would find what the first one has left in the cache.
    for (let calls = 0; calls < 2; calls++)
      await expect(Thing.get("1").view()).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE", message });
    const { staff, ...others } = await Thing.fields("1");
    expect({ ...others, staff: staff.map(({ name }: Any) => name) }).toEqual(before);
    expect(await shop.view()).toEqual(before);
    expect(await (await deploy(Shop)).view()).toEqual(before);
  });

  test.each([
    [1, "const before = structuredClone(this.price); this.price.amount *= 100; this.result = before.amount;", 3],
    [1, "this.result = structuredClone(old.items).pop();", 2],
    [
      1,
      "this.result = structuredClone(old.gone); this.result.tags = []; this.result.was = old.gone.tags;",
      { tags: [], was: ["a"] },
    ],
    [1, "this.total *= 100; this.result = old.total;", 30],
    [1, "this.result = old.staff.length; this.price.amount++;", 1],
    [2, "this.total = old.total * 100; this.result = this.total / 10;", 300],
    [2, "this.items = old.items.map(String); this.result = this.items;", ["1", "2"]],
    [2, "this.list = old.gone.tags; this.result = old.gone.tags.length;", 1],
  ])("version %i may run `%s`", async (version, body, result) => {
    const { deploy, warnings } = await start();
    expect(await (await deploy(next(version, body))).view()).toEqual(result);
    expect(warnings).toEqual([]);
  });
});

test.each([
  ["succeeds", "this.items = old.items.map(String);"],
  ["is refused", "this.items.pop(); old.items;"],
])("a migrate that %s runs once", async (_, body) => {
  const { deploy } = releases();
  await (await deploy(Shop)).fill(2);
  const Next = Object.assign(next(1, `this.constructor.runs++; ${body}`), { runs: 0 });
  await Promise.allSettled([(await deploy(Next)).view()]);
  expect(Next.runs).toBe(1);
});

test("two fields may hold one constant, unless a part of it can change", async () => {
  const migrated = async (shared: object) => {
    class Sharing extends Shop {
      share() {
        Object.assign(this, { gone: shared, price: shared });
      }
    }
    const { deploy } = releases();
    await (await deploy(Sharing)).share();
    return (await deploy(next(1, "this.result = [old.gone.tags.length, this.price.tags.length];"))).view();
  };
  expect(await migrated(Object.freeze({ tags: Object.freeze(["a"]) }))).toEqual([1, 1]);
  await expect(migrated(Object.freeze({ tags: ["a"] }))).rejects.toThrow("uses both old.gone and this.price");
});
