import { expect, onTestFinished, test, vi } from "vitest";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { Money } from "./fixtures/clinic.ts";
import { openClinic, senderOf, type Visited, visit } from "./visitor.ts";

const FIVE = "class=Patient&id=5";
const save = async (form: Visited, values = {}) => (await form.submit("Review…", values)).submit("Save");

test.each(
  [
    "030",
    "",
    " a\nb ",
    "\nx",
    "a\r\nb",
    "\0\ud800",
    "</textarea>",
    1.5,
    Number.NaN,
    2n ** 70n,
    true,
    null,
    new Date(1_001),
    { a: ["1"] },
    new Set([1]),
    new Map([[1, "a"]]),
  ].map((value) => [value]),
)("saving %o as it is shown changes nothing", async (notes) => {
  const { app, go } = await openClinic();
  await app.Patient.get("5").set({ notes });
  expect((await save(await go(`edit?${FIVE}&field=notes`))).text).toContain("Saved");
  expect((await app.Patient.fields("5"))?.notes).toStrictEqual(notes);
});

test("an edit keeps types, also within instances and Maps, and is logged without values", async () => {
  const { app, go, logged } = await openClinic();
  const edit = (field: string) => go(`edit?${FIVE}&field=${field}`);
  await save(await edit("phone"), { value: "040777" });
  await save(await (await edit("balance")).click("Edit"), { value: " 12\n" });
  const page = await save(await (await (await edit("appointments")).click("Edit")).click("Edit"), {
    value: "2027-02-01 8:00",
  });
  const { phone, balance, appointments } = (await app.Patient.fields("5")) ?? {};
  expect([phone, balance]).toStrictEqual(["040777", Object.assign(new Money(), { cents: 12n })]);
  expect(appointments).toEqual(new Map([["check-up", { at: new Date("2027-02-01T08:00Z"), room: 4 }]]));
  expect(page.text).toMatch(/2027-02-01 08:00:00 UTC.*by ada/s);
  expect(logged[0]).toMatchObject({ action: "edit", by: "ada", class: "Patient", id: "5", field: "phone" });
  expect(JSON.stringify(logged)).not.toMatch(/040777|check-up/);
});

test("bad input stays in its form, and a stale edit is refused", async () => {
  const { app, go } = await openClinic();
  const refused = await (await go(`edit?${FIVE}&field=visits`)).submit("Review…", { value: "1,5" });
  expect(refused).toMatchObject({ status: 400, html: expect.stringContaining(">1,5</textarea>") });
  const review = await refused.submit("Review…", { value: "2" });
  await app.Patient.get("5").visit(7);
  expect((await review.submit("Save")).status).toBe(409);
  expect(await app.Patient.fields("5")).toMatchObject({ visits: 7 });
});

test("an edit is refused if its index has come to mean another element", async () => {
  const { app, go } = await openClinic();
  const notes = ["a", "b"].map((name) => ({ count: 1, name }));
  await app.Patient.get("5").set({ notes });
  const form = await go(`edit?${FIVE}&field=notes&at=0.0`);
  await app.Patient.get("5").set({ notes: notes.slice(1) });
  expect((await form.submit("Review…", { value: "2" })).status).toBe(409);
});

test("text stays text, and a large value is cut short and cannot be saved", async () => {
  const { app, go } = await openClinic();
  const notes: Record<string, unknown> = { "<i>": { isEscaped: true } };
  Object.assign(notes, { self: notes, list: Array(20_000).fill("<i>") });
  await app.Patient.get("5", { by: "<i>" }).set({ name: "<i>".repeat(50_000), notes });
  const { html, text } = await go(`object?${FIVE}`);
  expect(html).not.toContain("<i>");
  expect(html.length).toBeLessThan(20_000);
  expect(text).toMatch(/150,000 characters.*circular/s);
  expect((await go(`edit?${FIVE}&field=name`)).html).not.toContain("<form");
});

test("a form acts once, also concurrently and elsewhere, but again with other values", async () => {
  const { app, go, other, logged } = await openClinic();
  const form = await (await go(`call?${FIVE}`)).click("visit()");
  const review = await form.submit("Review…", { args: "[1]" });
  const results = await Promise.all([review.submit("Call"), review.submit("Call"), review.submit("Call", {}, other)]);
  for (const { text } of results) expect(text).toMatch(/Result (1|This form was sent before)/);
  expect(results.map(({ text }) => text).join()).toContain("Result 1");
  await (await form.submit("Review…", { args: "[10]" })).submit("Call");
  expect(await app.Patient.fields("5")).toMatchObject({ visits: 11 });
  const failed = await (await form.submit("Review…", { args: '["private"]' })).submit("Call");
  expect(failed).toMatchObject({ status: 422, text: expect.stringContaining("private is not a number") });
  expect(JSON.stringify(logged)).not.toContain("private");
  expect((await go(`call?${FIVE}&method=constructor`)).status).toBe(404);
});

test("the history has pages, takes an entry back, and outlives its object", async () => {
  const { app, go } = await openClinic();
  for (let count = 0; count < 22; count++) await app.Patient.get("5").visit(1);
  const page = await go(`object?${FIVE}`);
  expect(page.text).toMatch(/21 → 22.*2 → 3/s);
  expect((await page.click("Older entries")).text).toMatch(/1 → 2 .*created/s);
  expect((await page.click("Take back…", 1)).text).toContain("A later change has replaced its value of visits");
  const [first, second] = [await page.click("Take back…"), await page.click("Take back…")];
  expect((await first.submit("Take back")).text).toContain("22 → 21");
  expect((await second.submit("Take back")).status).toBe(409);
  await app.Patient.delete("5");
  expect((await go(`object?${FIVE}`)).text).toMatch(/No object with this id.*deleted.*Grace/s);
});

test("an entry that cannot be decoded leaves the others, and a class may hide a method", async () => {
  let refused = "";
  const decode = (text: string) => new URL(text === refused ? "" : text);
  class Link {
    static history = true;
    static classes = { URL: { class: URL, encode: String, decode } };
    url: URL | undefined;
    set(text: string) {
      this.url = new URL(text);
    }
  }
  await using app = await openInMemory({ classes: Link }, { logger: { ...console, warn() {} } });
  for (const text of ["a:1", "a:2", "a:3", "a:4"]) await app.classes.get("1").set(text);
  refused = "a:2";
  const { text } = await visit(senderOf(dashboard(app)), "/object?class=classes&id=1");
  expect(text).toMatch(/a:3.*cannot be decoded.*cannot be decoded.*created/s);
});

test("an index is searched by text, numbers and dates", async () => {
  const { app, go } = await openClinic();
  await app.Patient.get("6").set({ phone: "30", visits: 10, born: new Date("2001-02-03") });
  await app.Patient.get("7").set({ phone: null, visits: 10 });
  const find = async (index: string, values: Record<string, string>) => {
    const { html } = await (await (await go("objects")).click(index)).submit("Find", values);
    return /role="alert">([^<]*)/.exec(html)?.[1] ?? Array.from(html.matchAll(/;id=(\d)/g), ([, id]) => id).join();
  };
  expect(await find("byPhone", { key0: "030 " })).toBe("5");
  expect(await find("byPhone", { key0: "null" })).toBe("7");
  expect(await find("byPhone", { key0: "1" })).toBe("");
  expect(await find("byVisits", { key0: "10" })).toBe("7,6");
  expect(await find("byVisits", { from: "9" })).toBe("7,6");
  expect(await find("byVisits", { key0: "10", key1: "2001-02-03" })).toBe("6");
  expect(await find("byVisits", { key0: "10", to: "2000-01-01" })).toBe("7");
  expect(await find("byVisits", { key0: "10", to: "2000-02-30" })).toContain("born: expected a time");
  expect(await find("byVisits", { key1: "2001-02-03" })).toContain("fill in visits");
});

test("erasing removes an object with its tasks, and offers the purge", async () => {
  const { app, go, other } = await openClinic();
  for (const id of ["5", "5", "6"]) await app.Patient.get(id).notify();
  await app.Patient.get("5").plan(1_000);
  const preview = await (await go(`object?${FIVE}`)).click("Erase…");
  expect(preview.text).toContain("1 timer 2 tasks");
  const erased = await preview.submit("Erase");
  expect(erased.text).toContain("cancelled 2 tasks");
  expect((await erased.submit("Purge")).text).toContain("The purge is done");
  expect((await go(`object?${FIVE}`)).text).not.toMatch(/Grace|Tuesday/);
  await app.Patient.get("5").set({ name: "Another" });
  await app.Patient.get("5").notify();
  await preview.submit("Erase", {}, other);
  expect([await app.Patient.exists("5"), await app.queues()]).toMatchObject([true, [{ pending: 2 }]]);
});

test.each([0, 1])("an erasure that has counted %i tasks changes nothing if another has come", async (count) => {
  const { app, go } = await openClinic();
  if (count > 0) await app.Patient.get("5").notify();
  const preview = await go(`erase?${FIVE}`);
  await app.Patient.get("5").notify();
  expect((await preview.submit("Erase")).status).toBe(409);
  expect([await app.Patient.exists("5"), await app.queues()]).toMatchObject([true, [{ pending: count + 1 }]]);
  expect((await (await go(`erase?${FIVE}`)).submit("Erase")).text).toContain(`cancelled ${count + 1} task`);
});

test("an erasure that is refused for its user's name cancels no task", async () => {
  const { app, ops, go } = await openClinic();
  await app.Patient.get("5").notify();
  const to = senderOf(ops, { name: "x".repeat(300), canWrite: true });
  expect((await (await go(`erase?${FIVE}`)).submit("Erase", {}, to)).status).toBe(400);
  expect(await app.queues()).toMatchObject([{ pending: 1 }]);
});

test("an erasure spares a task that comes during its cancellation, and says what it has cancelled", async () => {
  const { app, go } = await openClinic();
  await app.Patient.get("5").notify();
  const cancelTasks = app.cancelTasks.bind(app);
  // The dashboard takes the app's methods from its prototype.
  const spy = vi.spyOn(Object.getPrototypeOf(app) as typeof app, "cancelTasks");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementationOnce(async (filter, options) => {
    await app.Patient.get("5").notify("letters");
    return cancelTasks(filter, options);
  });
  const refused = await (await go(`erase?${FIVE}`)).submit("Erase");
  expect(refused).toMatchObject({ status: 409, text: expect.stringContaining("1 task was cancelled") });
  expect((await app.queues()).filter(({ pending }) => pending > 0)).toMatchObject([{ name: "letters" }]);
});

test("erasing an unknown id says that there was no such object", async () => {
  const { go } = await openClinic();
  const { text } = await (await go("erase?class=Patient&id=9")).submit("Erase");
  expect(text).toContain("No object with this id existed");
  expect(text).not.toContain("Erased");
});
