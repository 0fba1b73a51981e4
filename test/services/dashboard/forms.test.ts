import { expect, test } from "vitest";
import { openClinic } from "./visitor.ts";

const FIVE = "class=Patient&id=5";

test.each(["12345678901234567890", "-1e999"])("the number %s is refused wherever it is typed", async (number) => {
  const { go } = await openClinic();
  const edit = await go(`edit?${FIVE}&field=notes`);
  const call = await go(`call?${FIVE}&method=visit`);
  const refusal = { status: 400, text: expect.stringContaining("rounding") };
  for (const type of ["json", "set", "map"])
    expect(await edit.submit("Review…", { type, value: `[[1, ${number}]]` })).toMatchObject(refusal);
  expect(await edit.submit("Review…", { type: "number", value: number })).toMatchObject(refusal);
  expect(await call.submit("Review…", { args: `[${number}]` })).toMatchObject(refusal);
  const args = JSON.stringify([`"${number}\\`, number, 0.1 + 0.2, 1e21, true]);
  expect((await call.submit("Review…", { args })).status).toBe(200);
});

test("a phone's curly quotes get advice that works", async () => {
  const { go } = await openClinic();
  const form = await go(`call?${FIVE}&method=notify`);
  expect((await form.submit("Review…", { args: "[“sms”]" })).text).toContain("straight double quotes");
});

test("the longest editable text stays within Express's default limit", async () => {
  const { app, go, send } = await openClinic();
  const value = "%41&+=\n😀%".padEnd(10_000, "語");
  const limited: typeof send = (path, init) => {
    expect(String(init?.body).length).toBeLessThan(102_400);
    return send(path, init);
  };
  await (await (await go(`edit?${FIVE}&field=name`)).submit("Review…", { value }, limited)).submit("Save");
  expect((await app.Patient.fields("5"))?.name).toBe(value);
});

test("a call creates an erased object again only if its preview said so", async () => {
  const { app, go } = await openClinic();
  const form = await go(`call?${FIVE}&method=visit`);
  const stale = await form.submit("Review…", { args: "[1]" });
  await app.Patient.erase("5");
  expect((await stale.submit("Call")).status).toBe(409);
  expect(await app.Patient.exists("5")).toBe(false);
  await (await form.submit("Review…", { args: "[1]" })).submit("Call");
  expect(await app.Patient.exists("5")).toBe(true);
});

test("spaces around a typed id count only if an object has them", async () => {
  const { app, go } = await openClinic();
  await app.Patient.get(" 5").set({ name: "Another" });
  const form = await go("objects");
  expect((await form.submit("Open", { id: "5 " })).text).toContain("Grace");
  expect((await form.submit("Open", { id: " 5" })).text).toContain("Another");
  expect((await go(`object?${FIVE}+`)).text).toContain("No object with this id");
});

test("spaces around a typed queue or class count only if one has them", async () => {
  const { app, go } = await openClinic();
  for (const queue of ["sms", "sms", " sms"]) await app.enqueue(queue, 1);
  await app.Patient.get("5").plan(1_000);
  const form = await go("tasks");
  expect((await form.submit("Filter", { queue: "sms " })).text).toContain("Found 2 tasks");
  expect((await form.submit("Filter", { queue: " sms" })).text).toContain("Found 1 task");
  expect((await (await go("timers")).submit("Filter", { class: "Patient " })).text).toContain("Found 1 timer");
});

test.each([(time: string) => new Date(time), Date.parse])("a day finds all of its times (%#)", async (toKey) => {
  const { app, go } = await openClinic();
  for (const [id, time] of ["04T23:59", "05T00:00", "05T23:59", "06T00:00"].entries())
    await app.Patient.get(String(id)).set({ born: toKey(`2027-01-${time}Z`) });
  const form = await go("objects?index=byVisits");
  const find = async (key1: string) => (await form.submit("Find", { key0: "0", key1 })).html.match(/(?<=;id=)\d/g);
  expect(await find("2027-01-05 ")).toEqual(["1", "2"]);
  expect(await find("2027-01-05 00:00")).toEqual(["1"]);
});

test.each([{ from: "24.12.2026" }, { from: "2026-12-24", to: "2026-12-01" }])(
  "the refused filter %j stays in its form",
  async (typed) => {
    const { go } = await openClinic();
    const refused = await (await go("tasks?state=failed")).submit("Filter", { ...typed, queue: "sms" });
    expect(refused).toMatchObject({ status: 400, html: expect.stringContaining(`value="${typed.from}"`) });
    const corrected = await refused.submit("Filter", { from: "" });
    expect(corrected).toMatchObject({ status: 200, text: expect.stringContaining("queue: “sms”") });
    expect(corrected.html).toContain('aria-current="true">Failed');
  },
);
