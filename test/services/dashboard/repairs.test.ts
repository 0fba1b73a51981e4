import * as fc from "fast-check";
import { expect, inject, onTestFinished, test, vi } from "vitest";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { CallRecord } from "../../../src/services/object/runner/history/call-record.ts";
import type { Effect } from "../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { CHOICES, describeGraph, Tangle } from "../object/fixtures/tangle.ts";
import { openClinic, senderOf, visit } from "./visitor.ts";

const FIVE = "class=Patient&id=5";

const TYPED: readonly (readonly [type: string, text: string, value: unknown])[] = [
  ["text", "", ""],
  ["text", "\na\nb ", "\na\nb "],
  ["json", '"a\\r\\nb"', "a\r\nb"],
  ["number", "-0", -0],
  ["number", "NaN", Number.NaN],
  ["bigint", "7", 7n],
  ["undefined", "", undefined],
  ["date", "2027-02-01", new Date("2027-02-01")],
  ["json", '{"a":1,"b":null}', { a: 1, b: null }],
  ["set", '["z",1]', new Set(["z", 1])],
];

test.each([1, 3_000])("an edit stores what was typed, and an untouched form nothing (padding %i)", async (length) => {
  await using app = await openInMemory({ Tangle });
  const send = senderOf(dashboard(app));
  let [objects, edits] = [0, 0];
  const numbers = fc.array(fc.noBias(fc.nat(999)), { minLength: 3, maxLength: 3 });
  const property = fc.property(CHOICES, numbers, fc.constantFrom(...TYPED), async (choices, picks, typed) => {
    const id = String(objects++);
    await app.Tangle.get(id).pad(length);
    await app.Tangle.get(id).change(choices, 8);
    const model: object = (await app.Tangle.fields(id)) ?? {};
    const stored = async () => describeGraph((await app.Tangle.fields(id)) ?? {});
    const names = Object.keys(model).slice(2);
    const field = names[(picks[0] ?? 0) % names.length] ?? "";
    let [holder, key]: [object, unknown] = [model, field];
    let form = await visit(send, `/edit?${new URLSearchParams({ class: "Tangle", id, field })}`);
    const saveUntouched = async () => {
      if (!form.html.includes("<textarea")) return false;
      expect((await (await form.submit("Review…")).submit("Save")).status).toBe(200);
      expect(await stored()).toBe(describeGraph(model));
      return true;
    };
    let hasForm = await saveUntouched();
    for (const pick of picks.slice(1)) {
      if (!form.html.includes(">Edit</a>") || (hasForm && pick % 3 === 0)) break;
      holder = holder instanceof Map ? holder.get(key) : Reflect.get(holder, key as string);
      const keys: unknown[] = holder instanceof Map ? [...holder.keys()] : Object.keys(holder);
      key = keys[pick % Math.min(keys.length, 50)];
      form = await form.click("Edit", keys.indexOf(key));
      hasForm = await saveUntouched();
    }
    if (!hasForm) return;
    const [type, text, value] = typed;
    const { status } = await (await form.submit("Review…", { type, value: text })).submit("Save");
    if (status === 200) {
      edits++;
      const old = holder instanceof Map ? holder.get(key) : Reflect.get(holder, key as string);
      const next = describeGraph([old]) === describeGraph([value]) ? old : value;
      if (holder instanceof Map) holder.set(key, next);
      else Reflect.set(holder, key as string, next);
    }
    expect(await stored()).toBe(describeGraph(model));
  });
  await fc.assert(property, { seed: inject("seed"), numRuns: 40, endOnFailure: true });
  expect(edits).toBeGreaterThan(10);
});

test("a shared value is edited in its parts, and text for undefined needs a type", async () => {
  const { app, go } = await openClinic();
  const shared = { city: "Ulm" };
  await app.Patient.get("5").set({ notes: [shared, shared], phone: undefined });
  const whole = await go(`edit?${FIVE}&field=notes&at=0`);
  expect(whole.html).not.toContain("<textarea");
  expect((await (await whole.click("Edit")).submit("Review…", { value: "Bonn" })).text).toContain("in all of them");
  expect((await (await go(`edit?${FIVE}&field=phone`)).submit("Review…", { value: "1" })).status).toBe(400);
});

test("the preview of taking back gives the reason for a refusal, or says what may differ", async () => {
  const { app, go } = await openClinic();
  const preview = async (...values: unknown[]) => {
    for (const notes of values) await app.Patient.get("5").set({ notes });
    return (await go(`object?${FIVE}`)).click("Take back…");
  };
  const reordered = await preview(new Set("abc"), new Set("cb"));
  expect(reordered.text).toMatch(/cannot be taken back.*order/s);
  expect(reordered.html).not.toContain("<form");
  expect((await preview(new Set("b"))).text).toContain("returns at the end of notes");

  // Earlier versions have recorded only the changes.
  const { finish } = CallRecord.prototype;
  const spy = vi.spyOn(CallRecord.prototype, "finish").mockImplementation(function (this: CallRecord, origin) {
    const shorten = (body: unknown) => JSON.stringify(JSON.parse(body as string).slice(0, 4));
    return finish.call(this, origin).map((effect) => [...effect.slice(0, 3), shorten(effect[3])] as unknown as Effect);
  });
  onTestFinished(() => spy.mockRestore());
  const old = await preview(1, 2);
  expect(old.text).toContain("may differ");
  await old.submit("Take back");
  expect(await app.Patient.fields("5")).toMatchObject({ notes: 1 });
});
