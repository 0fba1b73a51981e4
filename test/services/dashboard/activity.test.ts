import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { formatLatency, formatShare } from "../../../src/base/quantities.ts";
import type { ActivityRow, HealthProblem } from "../../../src/index.ts";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { type InMemoryOptions, openInMemory } from "../../../src/tools/testing/index.ts";
import { Patient } from "./fixtures/clinic.ts";
import { senderOf, type Visited, visit, withMethods } from "./visitor.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 1_440 * MINUTE_MS;

async function openAt(now: string, options: InMemoryOptions = {}) {
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  const app = await openInMemory({ Patient }, { logger, now: new Date(now), ...options });
  onTestFinished(() => app.stop());
  const send = senderOf(dashboard(app));
  return { app, patient: app.Patient.get("5"), go: (path: string) => visit(send, `/${path}`) };
}

const alternativesOf = ({ html }: Visited) =>
  [...html.matchAll(/role="img" aria-label="(.*?)"/g)].map(([, text]) => text);
const rowsOf = ({ html }: Visited) =>
  [...html.matchAll(/<tr><td>.*?<\/tr>/g)].map(([row]) => row.replace(/(<[^>]*>|\s)+/g, " ").trim());

test("the overview charts the last 24 hours of the app's clock", async () => {
  const { app, patient, go } = await openAt("2020-03-01T09:30Z");
  expect((await go("")).text).toContain("No calls or attempts in the last 24 hours.");
  await patient.visit(1);
  await app.clock.advance(60 * MINUTE_MS);
  await app.work("sms", () => {});
  await Promise.allSettled([patient.visit(1), patient.notify(), patient.visit("one" as never)]);
  await app.clock.idle();
  await app.clock.advance(23 * 60 * MINUTE_MS);
  await patient.visit(1);
  const overview = await go("");
  expect(overview.text).toContain("Checked at 2020-03-02 09:30:00 UTC");
  expect(alternativesOf(overview)).toEqual([
    "Calls per hour: 4 in all, 1 failed. Highest at 10:00 UTC: 3, 1 failed. Latest at 09:00 UTC: 1.",
    "Attempts per hour: 1 in all, 0 failed. Highest at 10:00 UTC: 1. Latest at 10:00 UTC: 1.",
    "Failures per hour: 1 in all. Highest at 10:00 UTC: 1, 1 failed. Latest at 10:00 UTC: 1, 1 failed.",
  ]);
  expect(overview.html).not.toContain("style=");
});

test.each(["12:00", "12:09", "12:37", "12:59"])("each period has exactly its own minutes at %s", async (time) => {
  const { app, patient, go } = await openAt(`2020-03-01T${time}:30Z`);
  // One call fails in the first minute of each period, and one in the minute before it.
  for (const minutes of [1, 49, 1, 9]) {
    await patient.visit("one" as never).catch(() => {});
    await app.clock.advance(minutes * MINUTE_MS);
  }
  await patient.visit(1);
  const hour = await go("activity");
  expect(rowsOf(hour)).toEqual([expect.stringContaining("Patient.visit method 0.067 75% (3)")]);
  expect(hour.text).toContain("no figures to compare with");
  expect(rowsOf(await hour.click("10 minutes"))).toEqual([expect.stringContaining("0.21 50% (1)")]);
  expect(rowsOf(await hour.click("24 hours"))).toEqual([expect.stringContaining("80% (4)")]);
});

test("what has just become slow is named, and can be charted", async () => {
  const { app, patient, go } = await openAt("2020-03-01T12:02Z");
  const queue = `<b>"sms" & more`;
  let delayMs = 0;
  await app.work(queue, () => sleep(delayMs));
  await patient.notify(queue);
  await app.clock.idle();
  const [yesterday] = await app.activity({ kind: "task", stepMs: Number.POSITIVE_INFINITY });
  delayMs = 3 * (yesterday as ActivityRow).p99Ms + 30;
  await app.clock.advance(DAY_MS);
  await patient.notify(queue);
  await app.clock.idle();
  await app.clock.advance(2 * MINUTE_MS);
  const all = await (await go("")).click("Activity");
  expect(all.text).toContain(`${queue}: the p99 rose from`);
  const chosen = await (await all.click(queue)).click("24 hours");
  expect(chosen.text).toContain(`The queue ${queue} in the last 24 hours`);
  expect(chosen.html).not.toContain(queue);
  expect(alternativesOf(chosen)).toEqual([
    expect.stringMatching(/^p99 of each hour: .* Latest at 12:00 UTC: .*s, .*s the day before\.$/),
    expect.stringContaining("Attempts per hour: 1 in all, 0 failed."),
  ]);
});

test("the table has the slowest first beside the day before, and marks only a clear rise", async () => {
  const { app } = await openAt("2020-03-02T12:59:59.999Z");
  const row = (name: string, p99Ms: number, count = 60, failed = 0) =>
    ({ at: new Date(0), kind: "call", name, count, failed, p50Ms: 1, p99Ms }) as const;
  const today = [
    row("A.noise", 9),
    row("A.rise", 40, 120, 6),
    row("A.slow", 1_900),
    row("A.new", 20),
    { ...row("A.usual", 35), p50Ms: 25 },
    row("(other)", 30),
  ];
  const before = [
    row("A.gone", 5_000),
    row("A.noise", 1),
    row("A.rise", 4),
    row("A.usual", 90),
    row("A.slow", 1_000),
    row("(other)", 1),
  ];
  const activity: typeof app.activity = async ({ from } = {}) =>
    Number(from) < app.clock.now() - DAY_MS ? before : today;
  const page = await visit(senderOf(withMethods(app, { activity })), "/activity");
  expect(rowsOf(page)).toEqual([
    "A.slow method 1 was 1 0% was 0% 1.9 s was 1 s",
    "A.rise method slower 2 was 1 5% (6) was 0% 40 ms was 4 ms",
    "A.usual method slower 1 was 1 0% was 0% 35 ms was 90 ms",
    "(other) method 1 was 1 0% was 0% 30 ms was 1 ms",
    "A.new method 1 0% 20 ms",
    "A.noise method 1 was 1 0% was 0% 9 ms was 1 ms",
    "A.gone method 0 was 1 – was 0% – was 5 s",
  ]);
  expect(page.text).toContain(
    "Slower than the day before\nA.rise: the p99 rose from 4 ms to 40 ms.\nA.usual: the median rose from 1 ms to 25 ms. ",
  );
  expect(page.text).toContain("the day before, from 12:00 to 13:00 UTC");
});

test("the overview leads from an outage to the retrying work, and to Pause", async () => {
  const { app } = await openAt("2020-03-01T12:00Z");
  const warning = { status: "warning", message: "It fails", advice: "Look." } as const;
  const problems: HealthProblem[] = [
    { ...warning, code: "tasks-failing", queue: "sms" },
    { ...warning, code: "timers-failing", class: "Patient" },
    { ...warning, code: "busy" },
  ];
  const ops = withMethods(app, { health: async () => ({ status: "warning", problems, unseen: [] }) });
  const overview = await visit(senderOf(ops), "/");
  expect((await overview.click("Show tasks")).path).toBe("/tasks?queue=sms&state=retrying");
  expect((await overview.click("Show timers")).path).toBe("/timers?class=Patient&state=retrying");
  expect((await visit(senderOf(ops, { name: "bo", canWrite: false }), "/")).text).not.toContain("Pause");
  await (await overview.click("Pause…")).submit("Pause");
  expect(await app.queues()).toMatchObject([{ name: "sms", isPaused: true }]);
  problems.push({ ...warning, code: "queue-paused", queue: "sms" });
  expect((await visit(senderOf(ops), "/")).text).not.toContain("Pause…");
});

test("the pages say that activity is turned off", async () => {
  const { go } = await openAt("2020-03-01T12:00Z", { activity: false });
  const off = { status: 200, text: expect.stringContaining("this process has the option activity: false") };
  expect([await go(""), await go("activity")]).toMatchObject([off, off]);
  expect((await go("")).text).toContain("Everything is working.");
});

test("the overview outlives the app, and does not take its end for an option", async () => {
  const { app, go } = await openAt("2020-03-01T12:00Z");
  await app.stop();
  const [overview, activity] = [await go(""), await go("activity")];
  expect([overview.status, activity.status]).toEqual([200, 503]);
  expect(overview.text).toContain("The service is failing");
  expect(overview.text + activity.text).not.toContain("turned off");
});

test("a class may be named activity, and a clock may start in 1970", async () => {
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  await using app = await openInMemory({ activity: Patient }, { logger, now: 0 });
  await (app.activity as unknown as Awaited<ReturnType<typeof openAt>>["app"]["Patient"]).get("5").visit(1);
  const overview = await visit(senderOf(dashboard(app)), "/");
  expect(overview.text).toContain("Calls per hour 1 in all");
  const chosen = await (await overview.click("Activity")).click("activity.visit");
  expect(chosen.text).toContain("Calls per minute 1 in all");
  expect(chosen.html).not.toMatch(/NaN|∞/);
});

test("the pages count nothing, and refuse a wrong link", async () => {
  const { app, go } = await openAt("2020-03-01T12:00Z");
  for (const path of ["", "activity", "activity?kind=task&name=unknown"]) expect((await go(path)).status).toBe(200);
  expect(await app.activity()).toEqual([]);
  expect(await go("activity?period=toString")).toMatchObject({
    status: 400,
    text: expect.stringContaining('must be one of recent, hour, day, not "toString"'),
  });
  expect((await go("activity?kind=job&name=sms")).status).toBe(400);
});

test("rounding hides neither a failure nor a success", () => {
  const shares = [0, 1, 150, 9_999, 10_000].map((part) => formatShare(part, 10_000));
  expect(shares).toEqual(["0%", "<0.1%", "1.5%", ">99%", "100%"]);
  expect([0.254, 994, 996, 3_600_000].map(formatLatency)).toEqual(["0.25 ms", "990 ms", "1 s", "60 min"]);
});
