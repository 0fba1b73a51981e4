import { isDeepStrictEqual } from "node:util";
import { expect, it } from "vitest";
import { isEqual } from "../../src/base/is-equal.ts";
import { KeyValueMap } from "../../src/cluster/kv/map/key-value.ts";
import { simulateCluster } from "../../src/tools/testing/index.ts";

const invalid = () => ({ due: [new Date(Number.NaN)] });

function values(): unknown[] {
  const primitives = [undefined, null, false, 0, -0, 1, 1n, "1", "", Number.NaN];
  const plain = [
    [],
    {},
    [1],
    { 0: 1 },
    [1, 2],
    [2, 1],
    { a: 1, b: 2 },
    { b: 2, a: 1 },
    { a: undefined },
    { b: undefined },
  ];
  const keys: object[] = [{ constructor: 1 }, { length: 0 }, { toString: undefined }];
  const builtIn = [new Date(0), new Date(1), new Uint8Array(), Uint8Array.of(1), Uint8Array.of(2)];
  const others = [Buffer.of(1), Object.create(null), new Map([[1, 1]]), new Map([[1, 2]]), new Set([1]), /a/, /b/];
  return [...primitives, ...plain, ...keys, ...builtIn, ...others].flatMap((value) => [value, [value], { value }]);
}

it("agrees with isDeepStrictEqual on common values", () => {
  const pairs = values().flatMap((one) => values().map((other) => [one, other]));
  expect(pairs.filter(([one, other]) => isEqual(one, other) !== isDeepStrictEqual(one, other))).toEqual([]);
});

it("a hole equals only undefined", () => {
  expect([isEqual(Array(1), [undefined]), isEqual(Array(1), [1])]).toEqual([true, false]);
});

it("cas finds an invalid date equal to another, and to no valid one", () => {
  const map = new KeyValueMap();
  map.apply({ op: "put", key: "job", value: invalid() });
  const cas = (expected: unknown) => map.apply({ op: "cas", key: "job", expected, value: "taken" });
  expect(cas({ due: [new Date(0)] })).toMatchObject({ swapped: false });
  expect(cas(invalid())).toMatchObject({ swapped: true });
});

it("a test cluster agrees on a command with an invalid date", async () => {
  await using cluster = await simulateCluster({ seed: 1 });
  await expect(cluster.one({ op: "put", key: "job", value: invalid() }, 3)).resolves.toBeDefined();
});
