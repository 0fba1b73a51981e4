import { expect, test } from "vitest";
import { digestOutcome } from "../../../src/cluster/deploy/replay/result-digest.ts";

const digest = (result: unknown) => digestOutcome({ result, threw: undefined });
const thrown = (name: string, message: string) => digestOutcome({ result: undefined, threw: { name, message } });
const numbers = (length: number, from = 0) => Array.from({ length }, (_, at) => from + at);
const fields = (length: number, from = 0) => Object.fromEntries(numbers(length, from).entries());

test("different results have different digests", () => {
  const long = "x".repeat(10_000);
  const primitives = [undefined, null, true, false, 0, 1, 0.5, Number.NaN, 1n, "", "1", "x".repeat(100)];
  const texts = [long, `a${long}`, `b${long}`, `${long}a`, `${long}b`];
  const objects = [[], {}, [1, 2], [2, 1], { a: 1, b: 2 }, { a: 2, b: 1 }, { a: [{ b: 1 }] }, { a: [{ b: 2 }] }];
  const others = [new Date(1), new Date(2), new Uint8Array(), Uint8Array.of(1), Uint8Array.of(2)];
  const all = [...primitives, ...texts, ...objects, ...others];
  expect(new Set(all.map(digest)).size).toBe(all.length);
});

test("what a restore may change does not count", () => {
  expect(digest({ a: 1, b: -0, c: undefined })).toBe(digest({ b: 0, a: 1 }));
  expect(digest(Buffer.from("abc").subarray(1))).toBe(digest(Uint8Array.of(98, 99)));
  const [small, large] = [{ id: 1 }, numbers(100)];
  expect(digest({ small, large })).toBe(digest({ large, small }));
  expect(digest({ large, note: undefined })).toBe(digest({ large }));
});

test("an error counts by its name", () => {
  expect(thrown("RangeError", "one")).toBe(thrown("RangeError", "another"));
  expect(thrown("RangeError", "one")).not.toBe(thrown("TypeError", "one"));
  expect(thrown("RangeError", "one")).not.toBe(digest("RangeError"));
});

test.each([numbers, fields])("more than 64 values count by their type: %#", (make) => {
  expect(digest(make(64))).not.toBe(digest(make(64, 1)));
  expect(digest(make(65))).toBe(digest(make(65, 1)));
  expect(digest(numbers(65))).not.toBe(digest(numbers(66)));
  expect(digest(numbers(65))).not.toBe(digest(fields(65)));
});

test.each([0, 100])("the keys of a large record are listed once, also if %i fields are undefined", (unset) => {
  const record: Record<string, unknown> = fields(1_000);
  for (let at = 0; at < unset; at++) Object.assign(record, { [at]: undefined, [999 - at]: undefined });
  let listings = 0;
  const counted = new Proxy(record, {
    ownKeys(target) {
      listings++;
      return Reflect.ownKeys(target);
    },
  });
  for (let count = 0; count < 5; count++) expect(digest({ count, counted })).toBe(digest(counted));
  expect(listings).toBe(1);
});

test("a record that has shrunk has the digest of an equal one that was never large", () => {
  const record: Record<string, unknown> = fields(100);
  for (let at = 0; at < 100; at++) {
    expect(digest(record)).toBe(digest({ ...record }));
    if (at % 2 === 0) delete record[(at * 37) % 100];
    else record[(at * 37) % 100] = undefined;
  }
});

test("a very long string counts only by its length", () => {
  expect(digest("a".repeat(70_000))).toBe(digest("b".repeat(70_000)));
  expect(digest("a".repeat(70_000))).not.toBe(digest("a".repeat(70_001)));
});

test("a cycle and a getter that throws have digests", () => {
  const cycle: unknown[] = [];
  cycle.push({ cycle });
  expect(digest(cycle)).toBe(digest([numbers(65)]));
  const throwing = Object.defineProperty({}, "field", { enumerable: true, get: () => JSON.parse("") });
  expect(digest(throwing)).toBeTypeOf("number");
});
