import { expect, test } from "vitest";
import { PermanentError } from "../../../src/index.ts";
import { all } from "../object/history/entries.ts";
import { openClinic, senderOf, visit } from "./visitor.ts";

const FIVE = "object?class=Patient&id=5";

/** A clinic with one failed task for each message. */
async function openFailing(messages: readonly string[]) {
  const clinic = await openClinic();
  await clinic.app.work("sms", (message: string) => {
    throw new PermanentError(message);
  });
  await Promise.all(messages.map((message) => clinic.app.enqueue("sms", message)));
  await clinic.app.clock.advance(1_000);
  return clinic;
}

test.each(["Retry", "Cancel"])("the preview of %s lists the messages of a group, and leads to each", async (verb) => {
  const { go } = await openFailing([503, 402, 503].map((order) => `The <i>provider has no order ${order}`));
  const preview = await (await go("tasks?state=failed")).click(`${verb} these…`);
  expect(preview.text).toMatch(/2 [^\n]*no order 503\n1 [^\n]*no order 402/);
  expect(preview.html).not.toContain("<i>");
  const list = await preview.click("PermanentError: The <i>provider has no order 402");
  expect((await (await list.click(`${verb} all…`)).submit(`${verb} 1 task`)).text).toMatch(/ed 1 task\./);
});

test.each(["no account 12", "NO account 1", "PermanentError: no account 1"])(
  "a chosen message does not select %j",
  async (other) => {
    const { app, go } = await openFailing(["no account 1", other]);
    const list = await (await go("cancel-tasks?state=failed")).click("PermanentError: no account 1");
    expect(list.text).toContain("error is: “PermanentError: no account 1”");
    await (await list.click("Cancel all…")).submit("Cancel 1 task");
    expect(await all(app.listTasks())).toMatchObject([{ input: other }]);
  },
);

test("exactError takes a whole error or a counted one, and a limit holds across repetitions", async () => {
  const { app } = await openFailing([...Array(3).fill("😀".repeat(150)), "😀"]);
  const [counted] = (await app.countTasks()).errors;
  const whole = (await all(app.listTasks())).find(({ input }) => input !== "😀")?.error as string;
  expect(await app.countTasks({ exactError: counted?.error })).toMatchObject({ failed: 3 });
  for (const _ of "12") expect(await app.cancelTasks({ exactError: whole }, { limit: 2, idempotencyKey: "a" })).toBe(2);
  expect(await app.retryTasks({ exactError: whole }, { limit: 0 })).toBe(0);
  expect(await app.countTasks()).toMatchObject({ failed: 2 });
  await expect(app.cancelTasks({ exactError: whole }, { limit: -1 })).rejects.toThrow("-1");
});

test("a preview says what its list of messages leaves out", async () => {
  const { go } = await openFailing(Array.from({ length: 130 }, (_, order) => `no order ${order} ${"x".repeat(200)}`));
  expect((await go("retry-tasks?state=failed")).text).toMatch(/errors of 100 more tasks.*first 200 characters/s);
});

test.each([
  ["  PROVIDER has ", "The Provider has answered"],
  ["GRÖSSE", "falsche gro\u0308sse"],
  ["gro\u0308ße", "Falsche Größe"],
  ["ΟΔΟΣ", "οδος"],
  ["a.*(B", "A.*(b"],
])("the search %j counts and cancels the error %j", async (error, message) => {
  const { app, go } = await openFailing([message, "another (b"]);
  expect(await app.cancelTasks({ error })).toBe(0);
  expect(await app.countTasks({ errorInAnyCase: ` ${error} ` })).toMatchObject({ failed: 1 });
  const found = await (await go("tasks")).submit("Filter", { error });
  expect((await (await found.click("Cancel all…")).submit("Cancel 1 task")).text).toContain("Cancelled 1 task");
  expect(await all(app.listTasks())).toMatchObject([{ input: "another (b" }]);
});

test("a search in any case names a failure, so a retry needs no state", async () => {
  const { app } = await openFailing(["Down", "other"]);
  expect(await app.retryTasks({ errorInAnyCase: "DOWN" })).toBe(1);
});

test("a search for spaces is no condition, and the API refuses it", async () => {
  const { app, go } = await openFailing(["down"]);
  const found = await (await go("tasks")).submit("Filter", { error: "  " });
  expect(found.text).toContain("Found 1 task");
  expect(found.text).not.toContain("Cancel all");
  for (const errorInAnyCase of ["  ", "x".repeat(1_001)])
    await expect(app.cancelTasks({ errorInAnyCase })).rejects.toThrow("filter.errorInAnyCase");
});

test.each([
  ["a number", 1, 2],
  ["an invalid date", 1, new Date(Number.NaN)],
  ["keys of a Map", new Map([["a", { n: 1 }]]), new Map(Object.entries({ a: { n: 2 }, b: { n: 3 } }))],
  ["an item of a Set", new Set("ab"), new Set("a")],
  ["a large value", "x".repeat(3_000), "y".repeat(3_000)],
])("the take-back of %s is shown as one, and is not offered again", async (_name, before, after) => {
  const { app, ops, go } = await openClinic();
  for (const notes of [before, after]) await app.Patient.get("5").set({ notes });
  const offer = await (await go(FIVE)).click("Take back…");
  const page = await offer.submit("Take back", {}, senderOf(ops, { name: "<i>eve", canWrite: true }));
  expect(page.text).toContain("An earlier change was taken back  by <i>eve");
  expect((await all(app.Patient.history("5"))).at(-1)).toMatchObject({ isTakeBack: true, call: { method: "patch" } });
  const again = () => visit(senderOf(ops), offer.path);
  expect((await again()).text).toMatch(/was already taken back.*by <i>eve/s);
  expect((await again()).html).not.toMatch(/<form|<i>/);

  await (await page.click("Take back…")).submit("Take back");
  expect((await again()).text).toContain("has set the same values again");
  await (await again()).submit("Take back");
  await app.Patient.get("5").set({ notes: "later" });
  expect((await again()).text).toContain("was already taken back");
});

test("an edit is no take-back, and an entry of a deleted object is not offered", async () => {
  const { app, go } = await openClinic();
  await app.Patient.get("5").visit(1);
  await app.Patient.patch("5", [{ path: ["visits"], before: 1, after: 0 }]);
  const page = await go(FIVE);
  expect(page.text).not.toContain("taken back");
  expect((await page.click("Take back…", 1)).text).toContain("has its former values again");
  await app.Patient.delete("5");
  expect((await page.click("Take back…")).text).toContain("no longer exists");
});
