import { expect, test, vi } from "vitest";
import DurableKeyValueMap from "../../src/cluster/kv/map/durable-key-value.ts";
import { KeyValueMap } from "../../src/cluster/kv/map/key-value.ts";
import { kindOfMapClass } from "../../src/machine/release/kinds.ts";

test("only the unchanged class of a built-in map counts as that map", () => {
  const classes = [KeyValueMap, DurableKeyValueMap, class extends KeyValueMap {}, class {}];
  expect(classes.map(kindOfMapClass)).toEqual(["map", "durable-map", undefined, undefined]);
  using _patched = vi.spyOn(KeyValueMap.prototype, "apply");
  expect(kindOfMapClass(KeyValueMap)).toBeUndefined();
});
