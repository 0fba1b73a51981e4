import { expect, test, vi } from "vitest";
import { emit, type Health, PermanentError, schedule } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";

const logger = { debug() {}, info() {}, warn() {}, error() {} };
const messagesOf = ({ problems }: Health) => problems.map(({ message }) => message);

class Patient {
  static indexes = { byVisits: ["visits"] };
  visits = 0;
  visit() {
    emit(++this.visits);
  }
  plan(attempts = 1) {
    schedule(this, "remind", { in: 0, retry: { attempts, firstDelayMs: 3_600_000 } });
  }
  remind() {
    throw new Error("no phone");
  }
}

test("failed work and a pause are warnings with a name and a number, until they are dealt with", async () => {
  await using app = await openInMemory({ Patient }, { logger });
  await app.work("sms", () => Promise.reject(new PermanentError("503")));
  await Promise.all(Array.from({ length: 200 }, (_, n) => app.enqueue("sms", n)));
  await app.Patient.get("5").plan();
  await app.clock.advance(1);
  await app.pauseQueue("mail");
  expect(await app.health()).toMatchObject({
    status: "warning",
    problems: [
      { code: "queue-paused", queue: "mail", message: "The queue mail is paused, with 0 pending tasks" },
      { code: "tasks-failed", queue: "sms", message: "200 tasks of the queue sms have failed" },
      { code: "timers-failed", class: "Patient", message: "1 timer of the class Patient has failed" },
    ],
  });
  await Promise.all([
    app.resumeQueue("mail"),
    app.cancelTasks({ queue: "sms" }),
    app.cancelTimers({ state: "failed" }),
  ]);
  expect(await app.health()).toEqual({ status: "ok", problems: [], unseen: [] });
});

test("work is overdue after ten minutes, or overdueMs", async () => {
  await using app = await openInMemory({ Patient }, { logger });
  await Promise.all([app.enqueue("sms", 1), app.Patient.get("5").plan(100)]);
  await app.clock.advance(600_000);
  expect(messagesOf(await app.health())).toEqual([]);
  const overdue = [
    "The queue sms is overdue by 10 minutes, with 1 pending task",
    "A timer of the class Patient is overdue by 10 minutes",
  ];
  expect(messagesOf(await app.health({ overdueMs: 1_000 }))).toEqual(overdue);
  await app.clock.advance(1);
  expect(messagesOf(await app.health())).toEqual(overdue);
});

test("a consumer is reported if it fails, hangs or is not running", async () => {
  await using app = await openInMemory({ Patient }, { logger });
  const messages = async () => messagesOf(await app.health()).join();
  const consumer = await app.consume("mail", ({ event }, { signal }) => {
    if (event === 1) throw new Error("poison");
    return new Promise((_, reject) => signal.addEventListener("abort", reject));
  });
  for (const _ of "12") await app.Patient.get("5").visit();
  await expect.poll(messages).toMatch(/^The consumer mail is 2 events behind, and has failed \d+ times/);
  expect(await app.consumers()).toEqual([{ name: "mail", position: 0, next: 1, lag: 2 }]);
  await app.skipEvent("mail", 1);
  await expect.poll(messages).toBe("");
  await app.clock.advance(660_000);
  expect(await messages()).toContain("1 event behind, and the next one has waited for at least 11 minutes");
  await consumer.stop();
  await expect.poll(messages).toContain("is not running");
});

test("a class is reported until it is migrated", async () => {
  await using before = await openInMemory({ Patient });
  await before.Patient.get("5").visit();
  class Later extends Patient {
    static version = 1;
    migrate(): void {}
  }
  await using app = await openInMemory({ Patient: Later }, { from: before });
  expect((await app.health()).problems).toMatchObject([{ code: "class-unmigrated", class: "Patient" }]);
  await app.Patient.migrateAll();
  expect((await app.health()).status).toBe("ok");
});

test("a stopped app is failing, and a bad option is refused", async () => {
  const app = await openInMemory({ Patient });
  await expect(app.health({ overdue: 1 } as never)).rejects.toThrow("overdueMs");
  await expect(app.health({ overdueMs: "10m" as never })).rejects.toThrow("10m");
  await app.stop();
  expect(await app.health()).toMatchObject({ status: "failing", problems: [{ code: "stopped" }] });
});

test("tools can list the classes and log, and classes may have the names of these methods", async () => {
  const info = vi.fn();
  await using app = await openInMemory(
    {
      Patient,
      health: class Probe {
        ping() {}
      },
    },
    { logger: { ...logger, info } },
  );
  const indexes = [{ name: "byVisits", fields: ["visits"], unique: false }];
  const methods = ["visit", "plan", "remind"];
  expect(app.classes()[0]).toEqual({ name: "Patient", methods, reads: [], indexes, hasHistory: false });
  app.log("info", "repaired", { by: "ada" });
  expect(info).toHaveBeenCalledWith("repaired", { by: "ada" });
  expect(await app.health.exists("a")).toBe(false);
});
