import { expect, it } from "vitest";
import ObjectStore from "../../../src/object/store/object-store.ts";
import { ABSENT, DEFINE_VERIFIED_INDEX, EACH_FORMAT } from "../../../src/object/store/protocol.ts";
import { IndexStore } from "./index-store.ts";

it("the object store does not adopt the state of another state machine", () => {
  const store = new IndexStore();
  store.change((state) => state.put("a word", 1));
  expect(() => store.change((state) => new ObjectStore().migrate(0, state))).toThrow("not that of a replicated object");
});

it("an executor that cannot maintain an index on a list is told to upgrade", () => {
  const store = new IndexStore();
  const view = (format: number) =>
    store.ask({ ask: "view", since: ABSENT, format, objects: [], receipts: [], classes: [], dueBy: undefined });
  store.define(DEFINE_VERIFIED_INDEX, { name: "byTag", fields: ["tags"], each: "tags", unique: false });
  expect(() => view(EACH_FORMAT - 1)).toThrow("upgrade it");
  expect(view(EACH_FORMAT)).toMatchObject({ indexes: [{ name: "byTag" }] });
});
