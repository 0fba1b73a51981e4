import { html } from "hono/html";
import { expect, test } from "vitest";
import { showChanges } from "../../../src/services/dashboard/view/value.ts";
import { openClinic } from "./visitor.ts";

const LONG = "x".repeat(2_000);
const numbers = (length: number) => Array.from({ length }, (_, at) => at);
const lines = numbers(30).map((at) => `${at} ${"y".repeat(60)}`);

class Price {
  readonly #cents: number;
  constructor(cents: number) {
    this.#cents = cents;
  }
  toString(): string {
    return `${this.#cents} cents`;
  }
}

function ring(value: string): object {
  const node = { long: LONG, left: {}, right: {}, value };
  return Object.assign(node, { left: node, right: node });
}

const nested = (value: unknown) => numbers(9).reduce<unknown>((inner) => ({ a: inner }), value);

test.each<[string, unknown, unknown, string[]]>([
  [
    "a property",
    { a: LONG, b: 1, c: 2 },
    { a: LONG, b: 3, d: 2 },
    ["f › b1 → 3", "f › c2 → no value", "f › dno value → 2"],
  ],
  [
    "lines",
    lines.join("\n"),
    lines.with(1, "1").with(22, "22").join("\n"),
    [`f › line 2${lines[1]} → 1`, `f › line 23${lines[22]} → 22`],
  ],
  ["the end of a text", `${LONG}1`, `${LONG}2`, [`f…${"x".repeat(20)}1 → …${"x".repeat(20)}2`]],
  ["an inserted element", numbers(99), numbers(99).toSpliced(70, 0, -1), ["f › 70no value → -1"]],
  ["a member of a Set", new Set(numbers(99)), new Set(numbers(98)), ["f › 98true → no value"]],
  ["a Map with object keys", new Map([[{}, [LONG, 1]]]), new Map([[{}, [LONG, 2]]]), ["f › 0 › 1 › 11 → 2"]],
  [
    "the order of keys",
    { a: LONG, b: 1, c: 1 },
    { a: LONG, c: 1, b: 1 },
    ["f › key 2 in orderb → c", "f › key 3 in orderc → b"],
  ],
  ["a byte", Buffer.alloc(80), Buffer.alloc(80).fill(7, 79), ["f › 790 → 7"]],
  ["a deep value", nested(1), nested(2), [`f${" › a".repeat(9)}1 → 2`]],
  ["private data", [LONG, new Price(1)], [LONG, new Price(2)], ["f › 11 cents → 2 cents"]],
  ["a cycle", ring("a"), ring("b"), ["f › valuea → b"]],
  ["a short value, which is whole", [1, 2], [1, 3], ["f[1, 2] → [1, 3]"]],
])("a change shows %s", async (_name, before, after, rows) => {
  const shown = String(await html`${showChanges([{ path: ["f"], before, after }], 200)}`);
  expect(
    shown
      .replace(/<[^>]*>/g, "")
      .trim()
      .split("\n"),
  ).toEqual(rows);
});

test("the history and the preview of a take-back show a change beyond the cut", async () => {
  const { app, go } = await openClinic();
  for (const city of ["Ulm", "<i>Bonn"]) await app.Patient.get("5").set({ notes: { text: LONG, city } });
  const page = await go("object?class=Patient&id=5");
  expect(page.text).toContain("notes › city Ulm → <i>Bonn");
  expect((await page.click("Take back…")).text).toContain("notes › city <i>Bonn → Ulm");
});
