import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { PermanentError } from "../../../src/index.ts";
import { openClinic, senderOf, visit, withMethods } from "./visitor.ts";

test("failures are grouped, and a group is retried once although it fails again", async () => {
  const { app, go, other, logged } = await openClinic();
  let attempts = 0;
  await app.work("sms", ({ to }: { to: string }) => {
    attempts++;
    throw new PermanentError(to === "" ? "no number" : "provider <b>\ndown");
  });
  for (const id of ["6", ...Array(30).fill("5")]) await app.Patient.get(id).notify();
  await app.clock.advance(1_000);
  const overview = await go("");
  expect(overview.text).toMatch(/1 problem needs attention.*31 tasks of the queue sms have failed/s);
  const tasks = await overview.click("Show tasks");
  expect(tasks.text).toMatch(/30 [^\n]*provider <b>.*1 [^\n]*no number.*Patient 5.*Tuesday.*Stack/s);
  expect((await tasks.click("Next tasks")).text.match(/Input/g)).toHaveLength(6);
  const preview = await tasks.click("Retry these…");
  for (const to of [undefined, undefined, other]) {
    expect((await preview.submit("Retry 30 tasks", {}, to)).text).toContain("Retried 30 tasks");
    await app.clock.advance(1_000);
  }
  expect(attempts).toBe(61);
  expect(logged[1]).toMatchObject({ action: "retry-tasks", by: "ada", queue: "sms", count: 30 });
  expect(JSON.stringify(logged)).not.toContain("provider");
  await (await (await tasks.submit("Filter", { error: "number" })).click("Cancel all…")).submit("Cancel 1 task");
  expect(await app.queues()).toMatchObject([{ failed: 30 }]);
});

test.each([
  ["mailbox is full: user#@example.com", 300, "mailbox is full: *"],
  ["Request failed with status code 503", 30, "Request failed with status code 503"],
  [
    "ENOENT: no such file or directory, open '/uploads/#/My Scan.pdf'",
    30,
    "ENOENT: no such file or directory, open '*'",
  ],
])("the overview, the list and a retry agree on the group of %j", async (message, count, group) => {
  const { app, go } = await openClinic();
  await app.work("mail", (error: string) => Promise.reject(new PermanentError(error)));
  const errors = [
    ...Array.from({ length: count }, (_, at) => message.replace("#", `${at % 100}`)),
    ...Array(4).fill("Request failed with status code 400"),
  ];
  await Promise.all(errors.map((error) => app.enqueue("mail", error)));
  await app.clock.advance(1_000);
  const overview = await go("");
  expect(overview.text).toContain(`The most frequent error: PermanentError: ${group}`);
  const tasks = await overview.click("Show tasks");
  expect(tasks.text).toContain(`${count} PermanentError: ${group}`);
  await app.pauseQueue("mail");
  const retried = await (await tasks.click("Retry these…")).submit(`Retry ${count} tasks`);
  expect(retried.text).toContain(`Retried ${count} tasks`);
  expect((await app.countTasks({ state: "failed" })).errors).toEqual([
    { error: "PermanentError: Request failed with status code 400", count: 4 },
  ]);
});

test.each(["..", "a/b", "%", " a\nb\r ", '"><i>&x=#+'])("the id and key %j survive links and forms", async (name) => {
  const { app, go } = await openClinic();
  for (const key of [name, `${name}2`]) await app.Patient.get(name).plan(1_000, key);
  await app.Patient.get(name).notify();
  const object = await (await go("tasks")).click(`Patient ${name}`);
  expect(object.html).not.toContain("<i>");
  expect((await (await go(`timers?${new URLSearchParams({ key: name })}`)).submit("Filter")).text).toContain(
    "Found 1 timer",
  );
  expect((await (await object.click("Cancel…")).submit("Cancel 1 timer")).text).toContain("Cancelled 1 timer");
  expect((await (await object.click("Cancel…", 2)).submit("Cancel 1 task")).text).toContain("Cancelled 1 task");
});

test.each(["..", "%", " a\nb "])("the queue %j is paused and resumed", async (name) => {
  const { app, go } = await openClinic();
  await app.enqueue(name, 1);
  const overview = await (await (await go("")).click("Pause…")).submit("Pause");
  expect(await app.queues()).toMatchObject([{ name, isPaused: true }]);
  await (await overview.click("Resume…")).submit("Resume");
  expect(await app.queues()).toMatchObject([{ name, isPaused: false }]);
});

test("a queue's page pauses it while it is empty, and offers no retry of scheduled work", async () => {
  const { app, go } = await openClinic();
  await (await (await go("tasks?queue=sms")).click("Pause…")).submit("Pause");
  await app.enqueue("sms", 1, { in: 86_400_000 });
  const page = await go("tasks?queue=sms");
  expect(page.text).toContain("1 pending task paused");
  expect(page.text).not.toContain("Retry ");
  expect((await go("retry-tasks?queue=sms")).text).toContain("No tasks to retry");
  expect((await (await page.click("Cancel…")).submit("Cancel 1 task")).path).toContain("/tasks?queue=sms&done");
});

test("a timer that has thrown is retried from its object's page", async () => {
  const { app, go } = await openClinic();
  await app.Patient.get("6").plan(1);
  await app.clock.advance(1_000);
  const timers = await (await go("")).click("Show timers");
  expect(timers.text).toMatch(/no phone number.*Patient.remind/s);
  await app.Patient.get("6").set({ phone: "1" });
  expect((await (await timers.click("Patient 6")).submit("Retry")).text).toContain("Retried 1 timer. Patient 6");
  await app.clock.advance(1_000);
  expect(await app.Patient.fields("6")).toMatchObject({ notes: "reminded" });
});

test("a consumer's event is shown, and skipped once", async () => {
  const { app, go, other } = await openClinic();
  await (await app.consume("mirror", () => {})).stop();
  for (const count of [7, 1]) await app.Patient.get("5").visit(count);
  const preview = await (await go("")).click("Skip event…");
  expect(preview.text).toContain("visits: 7");
  for (const to of [undefined, other]) await preview.submit("Skip the event", {}, to);
  expect(await app.consumers()).toMatchObject([{ lag: 1 }]);
});

test("the overview has the error of a failing consumer", async () => {
  const { app, go } = await openClinic();
  await app.consume("mirror", () => Promise.reject(new Error("no <b>table")));
  await app.Patient.get("5").visit(1);
  await expect.poll(async () => (await go("")).html, { timeout: 30_000 }).toContain("Error: no &lt;b&gt;table");
});

test("a cancellation by a key alone spares the timers that have come since its preview", async () => {
  const { app, go } = await openClinic();
  await app.Patient.get("5").plan(1_000);
  const preview = await go("cancel-timers?key=reminder");
  await app.Patient.get("4").plan(1_000);
  await preview.submit("Cancel 1 timer");
  expect(await app.scanTimers()).toMatchObject({ items: [{ id: "4" }] });
});

test("an action takes no more than its count, although other tasks have entered the state", async () => {
  const { app, go } = await openClinic();
  const end = Promise.withResolvers<void>();
  const running = async () => (await app.countTasks()).running;
  await app.work("sms", () => end.promise);
  await app.enqueue("sms", 1);
  await app.enqueue("letters", 2);
  await expect.poll(running).toBe(1);
  const preview = await go("cancel-tasks?state=running");
  await app.work("letters", () => end.promise);
  await expect.poll(running).toBe(2);
  const { text } = await preview.submit("Cancel 1 task");
  end.resolve();
  expect(text).toContain("Cancelled 1 task.");
});

test("a scan that runs out of time says so, and continues where it was", async () => {
  const { app } = await openClinic();
  const step = async (after?: string) => ({ next: after === undefined ? await sleep(450, "more") : undefined });
  const details = { asOf: 1, retrying: 0, errorGroups: [{ group: "down", count: 3 }], scheduled: [] };
  const counts = { waiting: 0, running: 0, failed: 3, errors: [{ error: "down", count: 3 }], details };
  const ops = withMethods(app, {
    queues: async () => ["mail", "sms"].map((name) => ({ name, pending: 1, failed: 7, isPaused: false, overdueMs: 0 })),
    scanTasks: async (_filter, options) => ({ items: [], ...(await step(options?.after)) }),
    countTasks: async (_filter, options) => ({ ...counts, ...(await step(options?.after)) }),
  });
  const send = senderOf(ops);
  const [page, ofQueue] = await Promise.all([
    visit(send, "/tasks?error=down"),
    visit(send, "/retry-tasks?state=failed&queue=sms"),
  ]);
  expect(ofQueue.text).toContain("Retry 7 tasks?");
  expect(page.text).toMatch(/3\+ down.*at least 3 tasks.*The scan has not finished/s);
  const [counted, scanned] = await Promise.all([page.click("Continue counting"), page.click("Continue")]);
  expect(counted.text).toMatch(/6 down.*Found 6 tasks/s);
  expect(scanned.text).toContain("No more tasks");
  const paths = ["/retry-tasks?error=down", "/cancel-tasks?error=down", "/erase?class=Patient&id=5"];
  const confirmsOnlyAll = async (path: string) => {
    const response = await send(path);
    expect(await response.text()).not.toContain("<form");
    const { text, html } = await visit(send, response.headers.get("Refresh")?.replace("0; url=", "") ?? "");
    expect([text, html]).toEqual([expect.stringContaining("6 tasks"), expect.stringContaining("<form")]);
  };
  await Promise.all(paths.map(confirmsOnlyAll));
});

test("a long action outlasts its request, and shows its progress", async () => {
  const { app, go } = await openClinic();
  const end = Promise.withResolvers<undefined>();
  const ops = withMethods(app, {
    purge(options) {
      options?.onProgress?.({ step: "replace", message: "replacing peer 2 of 3" });
      return end.promise;
    },
  });
  const send = senderOf(ops);
  const progress = await (await visit(send, "/purge", undefined, false)).submit("Purge");
  for (const { text } of [progress, await visit(send, "/")]) expect(text).toContain("replacing peer 2 of 3");
  expect((await go(progress.path.slice(1))).text).toContain("another process");
  end.resolve(undefined);
  expect((await visit(send, progress.path)).text).toContain("The purge is done");
});

test("the pages answer after the app has stopped", async () => {
  const { app, go } = await openClinic();
  await app.stop();
  expect((await go("")).text).toContain("The service is failing");
  for (const path of ["health.json", "tasks", "object?class=Patient&id=5"]) expect((await go(path)).status).toBe(503);
});
