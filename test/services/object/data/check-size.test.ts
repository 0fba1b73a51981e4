import { expect, test } from "vitest";
import { MAX_OBJECT_LENGTH, MAX_TIMER_BYTES } from "../../../../src/services/object/common/limits.ts";
import { checkSize } from "../../../../src/services/object/data/check-size.ts";
import type { Line } from "../../../../src/services/object/data/lines.ts";
import { importOf } from "../transfer.ts";

const HEADER = '{"type":"flotilla-objects","format":1,"peers":["p1"],"lastEvent":0}';

function check(line: object): void {
  checkSize(line as Line, JSON.stringify(line).length);
}

function objectWith(length: number) {
  return { type: "object", class: "Thing", id: "a", version: 0, fields: { text: "x".repeat(length) }, declared: [] };
}

test("an import refuses an object above the limit, with its line", async () => {
  const lines = [HEADER, JSON.stringify(objectWith(MAX_OBJECT_LENGTH)), '{"type":"end"}'];
  await expect(importOf(lines)).rejects.toThrow(/^line 2: the object 'Thing\/a' has \d+ characters or more/);
});

test("an object within the limit is accepted although its line is longer, and that of replicate has no limit", () => {
  expect(() => check(objectWith(MAX_OBJECT_LENGTH - 16))).not.toThrow();
  expect(() => check({ ...objectWith(MAX_OBJECT_LENGTH), class: "", id: "" })).not.toThrow();
});

test.each([
  ["arguments", (values: string[]) => ({ type: "timer", arguments: values })],
  ["input", (values: string[]) => ({ type: "task", input: values })],
  ["onFailure.arguments", (values: string[]) => ({ type: "task", input: 0, onFailure: { arguments: values } })],
])("%s is measured as a call measures it", (name, lineOf) => {
  // The array and the string count one byte each, and escapes count nothing.
  expect(() => check(lineOf(["\n".repeat(MAX_TIMER_BYTES - 2)]))).not.toThrow();
  expect(() => check(lineOf(["\n".repeat(MAX_TIMER_BYTES - 1)]))).toThrow(`${name}: expected at most`);
});
