import { expect, test } from "vitest";
import { PROTOCOL } from "../../../../src/actors/attach/messages.ts";
import { CannotApply } from "../../../../src/machine/apply.ts";
import { ABSENT, COMMIT, STORE_FORMAT, UPGRADE_STEP } from "../../../../src/services/object/store/protocol.ts";
import { LAST_COMMAND, LAST_EFFECT } from "../../../../src/services/object/upgrade/later-format.ts";
import { IndexStore } from "../store/index-store.ts";

test("a replay ends where a later format has opened the store", () => {
  const store = new IndexStore();
  expect(store.apply([UPGRADE_STEP, STORE_FORMAT])).toBe(true);
  const upgrade = () => store.apply([UPGRADE_STEP, STORE_FORMAT + 1]);
  expect(upgrade).toThrow(CannotApply);
  expect(upgrade).toThrow(`in format ${STORE_FORMAT + 1}, which this process cannot read: upgrade it`);
});

// Only the handshake keeps an executor from a store of another format.
test("a new format comes with a new protocol of attach", () => {
  const protocolsByFormat: Record<number, number[]> = { 16: [1], 17: [2], 18: [3, 4] };
  const protocols = Object.values(protocolsByFormat).flat();
  expect(protocolsByFormat[STORE_FORMAT]).toContain(PROTOCOL);
  expect(new Set(protocols).size).toBe(protocols.length);
});

test("a restore refuses only codes that the store does not know", () => {
  const store = new IndexStore();
  expect(() => store.apply([LAST_COMMAND + 1] as never)).toThrow("is not a command");
  const commit = [COMMIT, "one", "one.1", 0, ABSENT, 0, [[LAST_EFFECT + 1, "Order/1"]]];
  expect(() => store.apply(commit as never)).toThrow("is not an effect");
});
