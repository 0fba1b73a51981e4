import { expect, test } from "vitest";
import { areDetails, describeThrown, detailsOf, headlineOf, withDetails } from "../../src/base/errors/thrown.ts";
import { receiveThrown, sendThrown } from "../../src/services/object/runner/thrown.ts";
import { isPermanent, PermanentError } from "../../src/services/object/schedules/retry.ts";
import { AWKWARD, fetchFailure } from "../services/object/fixtures/throwing.ts";

const copied = (thrown: unknown) => receiveThrown(structuredClone(sendThrown(thrown)));

test.each(Object.entries(AWKWARD))("%s is described as bounded, well-formed JSON, and can be copied", (_name, make) => {
  for (const thrown of [make(), copied(make())]) {
    const description = describeThrown(thrown);
    const json = JSON.stringify(description);
    expect(JSON.parse(json)).toStrictEqual(description);
    expect(json).not.toMatch(/\\ud[89a-f]/);
    expect(json.length).toBeLessThan(12_000);
    expect(areDetails(detailsOf(description) ?? {})).toBe(true);
    expect(headlineOf(thrown).length).toBeLessThan(70_000);
    expect(isPermanent(thrown)).toBe(false);
  }
});

test("the text of an error has its code and its causes", () => {
  expect(withDetails("TypeError: fetch failed", describeThrown(fetchFailure()))).toBe(
    "TypeError: fetch failed; caused by AggregateError (ECONNREFUSED) [Error: connect ::1 (ECONNREFUSED), Error: connect 127.0.0.1 (ECONNREFUSED)]",
  );
});

test("an error in a cycle is described once", () => {
  expect(describeThrown(AWKWARD.cycle())).toStrictEqual({ name: "AggregateError", message: "circle" });
});

test("a copy keeps an AggregateError, and the PermanentError of another copy of flotilla", () => {
  class Foreign extends Error {}
  Object.defineProperty(Foreign.prototype, Symbol.for("flotilla.PermanentError"), { value: true });
  expect(copied(new Foreign())).toBeInstanceOf(PermanentError);
  expect((copied(fetchFailure()) as Error).cause).toBeInstanceOf(AggregateError);
});

test("a value that cannot be copied arrives as an error with its text", () => {
  expect(copied(Symbol("odd"))).toMatchObject({ name: "Error", message: "Symbol(odd)" });
});

test.each([
  null,
  [],
  { name: "Error" },
  { code: true },
  { cause: { name: "Error" } },
  { cause: { name: "Error", message: "x".repeat(501) } },
  { errors: Array(17).fill({ name: "Error", message: "" }) },
  { stack: "" },
])("malformed details are refused, case %#", (json) => {
  expect(areDetails(json)).toBe(false);
});
