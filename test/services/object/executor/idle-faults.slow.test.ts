import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { emit, open } from "../../../../src/index.ts";
import classes from "../fixtures/classes.ts";

class Bell {
  ring(): void {
    emit("ring");
  }
}

/** Well below the time after which the long poll is sent anew. */
const SOON = { timeout: 10_000, interval: 5 };

test("idle waiters are told of their work after the leader has hung, was cut off, or has crashed", async () => {
  const app = await open({ Bell }, {});
  onTestFinished(() => app.stop());
  const { supervisor } = app;
  const seen: string[] = [];
  await app.work("mail", () => void seen.push("worker"));
  await app.consume("log", () => void seen.push("consumer"));
  void (async () => {
    for await (const _ of app.events({ after: 0 })) seen.push("subscription");
  })().catch(() => {});
  const expectWoken = async () => {
    await Promise.all([app.enqueue("mail", null), app.Bell.get("b").ring()]);
    await vi.waitFor(() => expect(seen.toSorted()).toEqual(["consumer", "subscription", "worker"]), SOON);
    seen.length = 0;
  };
  await expectWoken();

  const hung = await supervisor.leader();
  await hung.pause();
  await expectWoken();
  await hung.resume();

  const { id } = await supervisor.leader();
  await supervisor.faults.partition(
    [id],
    ["p1", "p2", "p3"].filter((other) => other !== id),
  );
  await expectWoken();
  await supervisor.faults.heal();

  await (await supervisor.leader()).crash();
  await expectWoken();
});

test("an attached process is told of others' timers and tasks, also after it has taken over", async () => {
  const directory = mkdtempSync(join(tmpdir(), "flotilla-idle-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const options = { directory, attach: true } as const;
  const openOther = () => open(classes, { ...options, runTimers: false });
  await using owner = await openOther();
  await using idle = await open<typeof classes>(new URL("../fixtures/classes.ts", import.meta.url), options);
  const inputs: unknown[] = [];
  await idle.work("mail", (input) => void inputs.push(input));
  const expectWoken = async (other: typeof owner, name: string) => {
    await other.Alarm.get(name, { timeoutMs: 60_000 }).set({ in: 0 });
    await vi.waitFor(async () => expect(await other.Alarm.get(name).history()).toHaveLength(1), SOON);
    await other.enqueue("mail", name);
    await vi.waitFor(() => expect(inputs).toContain(name), SOON);
  };
  await expectWoken(owner, "before");
  await owner.stop();
  await idle.Account.get("a", { timeoutMs: 60_000 }).total();
  await using guest = await openOther();
  await expectWoken(guest, "after");
});
