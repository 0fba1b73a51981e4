import { expect, test } from "vitest";
import { find, objectOf } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";

let script: (self: Stock) => unknown;

class Stock {
  static indexes = { byCount: ["count"] } as const;
  static history = true;
  count = 0;
  note: string | undefined = undefined;
  tags: string[] = [];
  run(): unknown {
    return script(this);
  }
  set(count: number): void {
    this.count = count;
  }
}

test.each<[string, typeof script]>([
  ["its initial value", (self) => self.set(0)],
  ["undefined", (self) => void Object.assign(self, { note: undefined })],
  ["an equal list", (self) => void Object.assign(self, { tags: [] })],
  ["the same list", (self) => void Object.assign(self, { tags: self.tags })],
  ["another value and then the initial one", (self) => [self.count++, self.count--]],
  ["its initial value, in a call back", () => objectOf(Stock, "nut").set(0)],
])("a method creates its object if it assigns a field %s", async (_, assign) => {
  await using app = await openInMemory({ Stock });
  script = assign;
  await app.Stock.get("nut").run();
  expect(await app.Stock.fields("nut")).toStrictEqual({ count: 0, note: undefined, tags: [] });
  expect(await app.Stock.count("byCount", { where: [0] })).toBe(1);
  expect((await app.Stock.history("nut").next()).value?.kind).toBe("created");
});

test("a method that only reads, or throws after an assignment, creates nothing", async () => {
  await using app = await openInMemory({ Stock });
  script = (self) => ({ ...self });
  expect(await app.Stock.get("nut").run()).toEqual({ count: 0, tags: [] });
  script = (self) => {
    self.set(0);
    throw new RangeError("as planned");
  };
  await expect(app.Stock.get("nut").run()).rejects.toThrow("as planned");
  expect((await app.Stock.list()).ids).toEqual([]);
});

test("the method that creates an object may pass it on, if its class is listed", async () => {
  class Tag {
    static classes = { Tag };
    label = "";
    name(label: string): Tag[] {
      this.label = label;
      return [this];
    }
  }
  await using app = await openInMemory({ Tag });
  expect(await app.Tag.get("a").name("red")).toEqual([{ label: "red" }]);
});

test("a query in the method finds the new object from its first assignment on", async () => {
  await using app = await openInMemory({ Stock });
  const ids = () => find(Stock, "byCount").items.map(({ id }) => id);
  script = (self) => [ids(), self.set(0), ids(), objectOf(Stock, "bolt").set(0), ids()];
  expect(await app.Stock.get("nut").run()).toEqual([[], undefined, ["nut"], undefined, ["bolt", "nut"]]);
});
