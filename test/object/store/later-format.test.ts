import { expect, test } from "vitest";
import { CannotApply } from "../../../src/machine/apply.ts";
import { STORE_FORMAT, UPGRADE_STEP } from "../../../src/object/store/protocol.ts";
import { IndexStore } from "./index-store.ts";

test("a replay ends where a later format has opened the store", () => {
  const store = new IndexStore();
  expect(store.apply([UPGRADE_STEP, STORE_FORMAT])).toBe(true);
  const upgrade = () => store.apply([UPGRADE_STEP, STORE_FORMAT + 1]);
  expect(upgrade).toThrow(CannotApply);
  expect(upgrade).toThrow(`in format ${STORE_FORMAT + 1}, which this process cannot read: upgrade it`);
});
