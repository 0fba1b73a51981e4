import { runInNewContext, runInThisContext } from "node:vm";
import { expect, test } from "vitest";
import { valueKey } from "../../../../src/tools/testing/linearizability/value-key.ts";

test.each(["new Date(5)", "new Uint8Array([1, 2])", "({ a: [new Date(5), null] })"])(
  "%s from another realm equals the same value from this one",
  (code) => expect(valueKey(runInNewContext(code))).toBe(valueKey(runInThisContext(code))),
);
