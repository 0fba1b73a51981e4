import { describe, expect, test } from "vitest";
import { lenientOptions, strictOptions } from "../../../src/base/option-names.ts";
import { FLAG, integerIn, oneOf, required } from "../../../src/base/option-types.ts";

const NAMES = { timeoutMs: true, idempotencyKey: true, from: true, maxCommandBytes: true, seeds: true };

/** The warnings of one receiver about all these objects. */
function warningsOf(names: ReturnType<typeof lenientOptions>, ...all: unknown[]): string[] {
  const warnings: string[] = [];
  const warn = ({ message }: Error) => void warnings.push(message);
  for (const options of all) names.check(options, warn);
  return warnings;
}

describe("lenient options", () => {
  const names = lenientOptions("f: ", NAMES, { ignored: ["seed"], mistaken: { since: "from" } });

  test.each([
    ["idempotencykey", "idempotencyKey"],
    ["IdempotencyKey", "idempotencyKey"],
    ["idempotency_key", "idempotencyKey"],
    ["Idempotency-Key", "idempotencyKey"],
    ["idempotancyKey", "idempotencyKey"],
    ["idempotencyKeys", "idempotencyKey"],
    ["idempotncy_key", "idempotencyKey"],
    ["form", "from"],
    ["since", "from"],
    ["timeout", "timeoutMs"],
    ["timeout_seconds", "timeoutMs"],
    ["timeoutS", "timeoutMs"],
    ["maxCommand", "maxCommandBytes"],
  ])("refuse %s", (name, intended) => {
    expect(() => names.check({ [name]: 1 })).toThrow(`f: ${name}: no such option: did you mean ${intended}?`);
  });

  test("warn each receiver once about another name", () => {
    const expected = [
      "f: zebra: no such option, so it has no effect; expected only timeoutMs, idempotencyKey, from, maxCommandBytes, seeds",
      "f: seed: no such option, so it has no effect: did you mean seeds?",
    ];
    for (const _receiver of [1, 2]) expect(warningsOf(names, { zebra: 1 }, { zebra: 2, seed: 1 })).toEqual(expected);
  });

  test("pass what is inherited, undefined or no object", () => {
    const inheriting = Object.create({ timeout: 1, zebra: 1 });
    expect(warningsOf(names, inheriting, { timeout: undefined, zebra: undefined }, null, undefined, 0)).toEqual([]);
  });

  test("warn once of a string in their place", () => {
    expect(warningsOf(names, "ab", "cd")).toEqual(['f: options: expected an object, got "ab", so it has no effect']);
  });

  test("tell the indexes of map from other numbers", () => {
    expect(warningsOf(names, 0, 1, 2, 0, 1)).toEqual([]);
    expect(warningsOf(names, 0, 1, 500)).toEqual(["f: options: expected an object, got 500, so it has no effect"]);
  });

  test("stop warning about arbitrary keys, and still refuse a misspelling", () => {
    const many = Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`key${at}`, 1]));
    expect(warningsOf(names, many)).toHaveLength(100);
    expect(() => warningsOf(names, many, { form: 1 })).toThrow("did you mean from?");
  });
});

describe("strict options", () => {
  const names = strictOptions("f: ", NAMES, { ignored: ["machine"] });

  test.each<unknown>([{ zebra: 1 }, { zebra: undefined }, { constructor: 1 }, null, 5])("refuse %o", (options) => {
    expect(() => names.check(options)).toThrow(expect.objectContaining({ code: "ERR_INVALID_OPTION" }));
  });

  test("only warn about a name that they ignore", () => {
    expect(warningsOf(names, { machine: undefined }, { machine: 1 }, { machine: 2 })).toHaveLength(1);
  });
});

describe("types", () => {
  const names = lenientOptions("f: ", {
    size: required(integerIn(1, Number.MAX_SAFE_INTEGER, "a size")),
    mode: oneOf("a", "b"),
    flag: FLAG,
  });
  const cyclic: unknown[] = [];
  cyclic.push(cyclic);

  test.each([
    [undefined, "f: options: expected an object, got undefined"],
    [{}, "f: size: expected a size, got undefined"],
    [{ sise: 1 }, "did you mean size?"],
    [{ size: 1n }, "got 1n"],
    [{ size: cyclic }, "got [ [ [Array] ] ]"],
    [{ size: Object.create(null) }, "got {}"],
    [Object.create({ size: 1, mode: "c" }), `f: mode: expected "a" or "b", got 'c'`],
  ])("refuse case %#", (options, message) => {
    expect(() => names.check(options)).toThrow(message);
  });

  test("warn once of a value that they tolerate", () => {
    const all = [undefined, true, 1, "true"].map((flag) => ({ size: 1, flag }));
    expect(warningsOf(names, ...all)).toEqual(["f: flag: expected true or false, got 1"]);
  });
});
