import { expect, test } from "vitest";
import type { OperationOutcome } from "../../src/tools/testing/history.ts";
import { checkAppends, checkWatch } from "./oracle.ts";

const append = (value: string, outcome: OperationOutcome = "ok") =>
  ({ input: { op: "append", key: "k", value }, outcome }) as const;
const get = (output: string) => ({ input: { op: "get", key: "k" }, output, outcome: "ok" }) as const;
const inSequence = (calls: readonly ReturnType<typeof append | typeof get>[]) =>
  calls.map((call, at) => ({ ...call, client: "c", call: 2 * at, return: 2 * at + 1 }));

test("an append with an unknown outcome may take effect late, or never", () => {
  const calls = inSequence([append("a ", "unknown"), append("b ", "unknown"), append("c "), get("c ")]);
  expect(() => checkAppends(calls, "c a ")).not.toThrow();
});

test.for([
  ["a duplicate", [append("a ")], "a a ", "more often"],
  ["a lost append", [append("a ")], "", "is lost"],
  ["a false refusal", [append("a ", "failed")], "a ", "is applied"],
  ["a dirty read", [append("a ", "unknown"), get("a ")], "", "no prefix"],
  ["a stale read", [append("a "), get("")], "a ", "before the earlier"],
  ["reordered appends", [append("a "), append("b ")], "b a ", "before the earlier"],
] as const)("the oracle finds %s", ([, calls, final, message]) => {
  expect(() => checkAppends(inSequence(calls), final)).toThrow(message);
});

test.for([
  ["a late start", ["a b c "], "missed"],
  ["an early start", ["a ", "a b "], "acknowledged already"],
  ["a repeated change", ["a b ", "a b "], "out of turn"],
] as const)("the oracle finds a watch with %s", ([, values, message]) => {
  const calls = inSequence([append("a "), append("b "), append("c ")]);
  const watch = { key: "k", before: calls.slice(0, 1), values };
  expect(() => checkWatch(watch, calls, "a b c ")).toThrow(message);
  checkWatch({ ...watch, values: ["a b ", "a b c "] }, calls, "a b c ");
});
