import { describe, expect, test } from "vitest";
import { strictOptions } from "../../../src/base/options/option-names.ts";
import { BOOLEAN, integerIn, oneOf, required } from "../../../src/base/options/option-types.ts";

const NAMES = { timeoutMs: true, idempotencyKey: true, from: true, maxCommandBytes: true, seeds: true };

describe("names", () => {
  const names = strictOptions("f: ", NAMES);

  test.each([
    ["idempotencykey", "idempotencyKey"],
    ["IdempotencyKey", "idempotencyKey"],
    ["idempotency_key", "idempotencyKey"],
    ["Idempotency-Key", "idempotencyKey"],
    ["idempotancyKey", "idempotencyKey"],
    ["idempotencyKeys", "idempotencyKey"],
    ["idempotncy_key", "idempotencyKey"],
    ["form", "from"],
    ["rfom", "from"],
    ["frmo", "from"],
    ["key", "idempotencyKey"],
    ["timeout", "timeoutMs"],
    ["timeout_seconds", "timeoutMs"],
    ["timeoutS", "timeoutMs"],
    ["maxCommand", "maxCommandBytes"],
  ])("refuse %s", (name, intended) => {
    expect(() => names.check({ [name]: 1 })).toThrow(`f: ${name}: no such option: did you mean ${intended}?`);
  });

  test.each<unknown>([{ zebra: 1 }, { zebra: undefined }, { constructor: 1 }])("refuse %o", (options) => {
    expect(() => names.check(options)).toThrow(": no such option; expected only timeoutMs, idempotencyKey, from,");
  });

  test.each([
    [null, "null"],
    [true, "true"],
    [[], "[]"],
    [0, "0"],
    ["ab", "'ab'"],
    [Promise.resolve({ password: "secret" }), "[Promise]"],
    [new Map([["password", "secret"]]), "[Map]"],
  ])("refuse %o in place of the options", (options, found) => {
    const expected = "an object with timeoutMs, idempotencyKey, from, maxCommandBytes, seeds";
    expect(() => names.check(options)).toThrow(`f: options: expected ${expected}, got ${found}`);
  });

  test("pass an option that is undefined, and an inherited name", () => {
    for (const options of [{ timeoutMs: undefined }, Object.create({ zebra: 1 })]) {
      expect(() => names.check(options)).not.toThrow();
    }
  });
});

describe("types", () => {
  const names = strictOptions("f: ", {
    size: required(integerIn(1, Number.MAX_SAFE_INTEGER, "a size")),
    mode: oneOf("a", "b"),
    flag: BOOLEAN,
  });
  const cyclic: unknown[] = [];
  cyclic.push(cyclic);

  test.each([
    [undefined, "f: options: expected an object with size, mode, flag, got undefined"],
    [{}, "f: size: expected a size, got undefined"],
    [{ sise: 1 }, "did you mean size?"],
    [{ size: 1, flag: "true" }, "f: flag: expected true or false, got 'true'"],
    [{ size: 1, flag: null }, "f: flag: expected true or false, got null"],
    [{ size: Number.NaN }, "f: size: expected a size, got NaN"],
    [{ size: 1.5 }, "f: size: expected a size, got 1.5"],
    [{ size: 1n }, "got 1n"],
    [{ size: cyclic }, "[Circular *1]"],
    [{ size: Object.create(null) }, "got [Object: null prototype] {}"],
    [Object.create({ size: 1, mode: "c" }), `f: mode: expected "a" or "b", got 'c'`],
  ])("refuse case %#", (options, message) => {
    expect(() => names.check(options)).toThrow(message);
  });
});
