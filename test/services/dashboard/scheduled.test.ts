import { expect, onTestFinished, test } from "vitest";
import { PermanentError, schedule } from "../../../src/index.ts";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { QUIET } from "../object/work/common.ts";
import { senderOf, visit } from "./visitor.ts";

const DAY_MS = 86_400_000;

class Member {
  card = "";
  bills = 0;

  join(card: string, ms: number): void {
    this.card = card;
    schedule(this, "bill", { in: ms, every: 30 * DAY_MS, retry: { firstDelayMs: DAY_MS } });
    schedule(this, "greet", { in: DAY_MS, key: "greet" });
  }

  bill(): void {
    if (this.card === "stolen") throw new PermanentError("the card is stolen");
    if (this.card !== "good") throw new Error(`the card ${this.card} is declined`);
    this.bills++;
  }

  greet(): void {}
}

/** Of the members, 2 are retrying, 1 has failed, and `scheduled` are billed in ten days. */
async function openClub(scheduled: number) {
  const app = await openInMemory({ Member }, { ...QUIET, now: new Date("2027-01-01T00:00Z") });
  onTestFinished(() => app.stop());
  await Promise.all(Array.from({ length: scheduled }, (_, at) => app.Member.get(`${at}`).join("good", 10 * DAY_MS)));
  const fail = async (...cards: string[]) => {
    for (const card of cards) await app.Member.get(`card ${card}`).join(card, 1);
    await app.clock.advance(1_000);
  };
  await fail("4711", "0815", "stolen");
  const billed = async () => {
    await app.clock.advance(1_000);
    return (await app.Member.fields("0"))?.bills;
  };
  const send = senderOf(dashboard(app));
  return { app, fail, billed, go: (path: string) => visit(send, `/${path}`) };
}

test.each([
  ["state=waiting", 2],
  ["state=retrying", 2],
  ["class=Member", 3],
  ["state=failed", 1],
])("a retry of %s takes what it has counted, and nothing that is scheduled", async (query, count) => {
  const { go, fail, billed } = await openClub(3);
  const preview = await (await go(`timers?${query}`)).click("Retry all…");
  expect(preview.text).toMatch(/For example|The timer/);
  expect(preview.text).toMatch(/Error: the card/);
  await fail("9999");
  const timers = `${count} timer${count === 1 ? "" : "s"}`;
  expect((await preview.submit(`Retry ${timers}`)).text).toContain(`Retried ${timers}.`);
  expect(await billed()).toBe(0);
});

test("a group of errors is cancelled without the work that fails after the preview", async () => {
  const { app, go, fail } = await openClub(1);
  const list = await go("timers?class=Member");
  expect(list.text).toMatch(/2 Error: the card \* is declined.*1 PermanentError: the card is stolen/s);
  const preview = await list.click("Cancel these…");
  await fail("9999");
  expect((await preview.submit("Cancel 2 timers")).text).toContain("Cancelled 2 timers");
  expect(await app.scanTimers({ state: "retrying" })).toMatchObject({ items: [{ id: "card 9999" }] });
});

test("scheduled timers run early by method, once the user has typed their number", async () => {
  const { app, go, billed } = await openClub(1_200);
  expect((await go("timers?state=scheduled")).text).not.toContain("Retry ");
  let choice = await go("run-timers");
  while (choice.text.includes("Continue counting")) choice = await choice.click("Continue counting");
  expect(choice.text).toMatch(
    /Choose one method.*1,200 Member.bill\(\) the last is due at 2027-01-11.*1,203 Member.greet/s,
  );
  expect(choice.html).not.toContain("<form");
  let preview = await choice.click("Run early…");
  while (preview.text.includes("Continue counting")) preview = await preview.click("Continue counting");
  expect(preview.text).toMatch(/The last is due at 2027-01-11.*uses up the next occurrence/s);
  await app.Member.get("new").join("good", DAY_MS);
  const label = "Run 1,200 timers early";
  for (const number of ["", "120"]) expect((await preview.submit(label, { number })).text).toContain("Nothing was run");
  expect(await billed()).toBe(0);
  expect((await preview.submit(label, { number: " 1.200 " })).text).toContain("Made 1,200 timers due now");
  expect(await billed()).toBe(1);
  expect(await app.Member.fields("new")).toMatchObject({ bills: 0 });
});

test("one timer runs now without a number, and its next occurrence does not", async () => {
  const { go, billed } = await openClub(1);
  const page = await go("object?class=Member&id=0");
  const [preview, stale] = [await page.click("Run now…"), await page.click("Run now…")];
  expect(preview.text).toContain("uses up the next occurrence");
  for (const form of [preview, stale]) {
    await form.submit("Run 1 timer early");
    expect(await billed()).toBe(1);
  }
});

test("a cancellation ends a timer that has repeated since the preview", async () => {
  const { app, go } = await openClub(2);
  const preview = await (await go("timers?state=scheduled&method=bill")).click("Cancel all…");
  await app.clock.advance(11 * DAY_MS);
  expect((await preview.submit("Cancel 2 timers")).text).toContain("Cancelled 2 timers");
});

test("the preview of running a queue early says that it is paused", async () => {
  const { app, go } = await openClub(0);
  await Promise.all([app.enqueue("sms", 1, { in: DAY_MS }), app.pauseQueue("sms")]);
  expect((await (await go("tasks")).click("Run early…")).text).toContain("The queue is paused");
});
