import { expect, it } from "vitest";
import type { Applied } from "../../../src/machine/apply.ts";
import { type Mark, ResultDigest } from "../../../src/services/hosts/result-digest.ts";

function digestsOf(...results: Applied[]): ResultDigest {
  const digests = new ResultDigest();
  digests.begin(1, "a batch");
  for (const result of results) digests.add(result);
  digests.end(results.length);
  return digests;
}

const ok = (result: unknown): Applied => ({ result, threw: undefined });
const threw = (name: string, message: string): Applied => ({ result: undefined, threw: { name, message } });
const differ = (one: Applied, other: Applied) => digestsOf(one).contradicts(digestsOf(other).marks[0] as Mark);

it("tells results apart", () => {
  const values = [
    undefined,
    null,
    true,
    false,
    0,
    1,
    0.5,
    Number.NaN,
    1n,
    "",
    "1",
    "x".repeat(99),
    [],
    [0],
    [1, 2],
    [2, 1],
    [[1], 2],
  ];
  const objects = [
    { a: 1 },
    { a: 2 },
    { b: 1 },
    { a: 1, b: 2 },
    { a: 2, b: 1 },
    {},
    new Date(1),
    new Date(2),
    Buffer.of(1),
    Buffer.of(2),
  ];
  const all = [...[...values, ...objects].map(ok), threw("Error", ""), threw("TypeError", "")];
  expect(new Set(all.map((result) => digestsOf(result).marks[0]?.[2])).size).toBe(all.length);
});

it("does not tell apart what may differ between hosts with the same code", () => {
  const circle: unknown[] = [];
  circle.push(circle, circle);
  expect(differ(ok({ a: 1, b: [2] }), ok({ b: [2], a: 1 }))).toBe(false);
  expect(differ(ok(Buffer.of(1)), ok(Uint8Array.of(1)))).toBe(false);
  expect(differ(ok(0), ok(-0))).toBe(false);
  expect(differ(threw("TypeError", "on Node 20"), threw("TypeError", "on Node 24"))).toBe(false);
  expect(differ(ok(circle), ok(circle))).toBe(false);
});

it("compares only the results of the same batches, which differ after a restore of etcd", () => {
  const after = (key: string, result: number) => {
    const digest = new ResultDigest();
    digest.begin(2, key);
    digest.add({ result, threw: undefined });
    digest.end(1);
    return digest;
  };
  const contradicts = (other: ResultDigest) => other.marks.some((mark) => after("a", 1).contradicts(mark));
  expect([contradicts(after("a", 2)), contradicts(after("b", 2))]).toEqual([true, false]);
});

it("ignores the source of a function, and a result that is too large", () => {
  expect(differ(ok({ act: () => 1 }), ok({ act: () => 2 }))).toBe(false);
  const long = (last: number) => ok([...Array(100_000).fill(0), last]);
  expect(differ(long(1), long(2))).toBe(false);
});

it("keeps the marks of up to 16,384 batches", () => {
  const digests = digestsOf(ok(1));
  const other = digestsOf(ok(2)).marks[0] as Mark;
  for (let index = 2; index <= 16_384; index++) digests.end(index);
  expect(digests.contradicts(other)).toBe(true);
  digests.end(16_385);
  expect(digests.contradicts(other)).toBe(false);
});
