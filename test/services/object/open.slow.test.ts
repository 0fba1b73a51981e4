import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { open, replicate } from "../../../src/index.ts";
import classes, { Alarm, all } from "./fixtures/classes.ts";

const MODULE = new URL("./fixtures/classes.ts", import.meta.url);
const QUIET = { logger: { debug() {}, info() {}, warn() {}, error() {} } };
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 10 });

function folder() {
  const directory = mkdtempSync(join(tmpdir(), "flotilla-open-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

test("objects, timers and idempotency keys outlive their cluster", async () => {
  const directory = folder();
  const key = { idempotencyKey: "k" };
  {
    await using app = await open(classes, { directory, runTimers: false });
    await app.Account.get("a", key).add(5);
    await app.Alarm.get("alarm").set({ in: 1 }, "pay a");
  }
  await expect(replicate(Alarm, { directory })).rejects.toThrow("the data is that of open()");
  await using app = await open(classes, { directory });
  await until(async () => expect(await app.Account.get("a").total()).toBe(6));
  expect(await app.Account.get("a", key).add(5)).toBe(5);
});

test("the object of replicate has timers and idempotency keys too", async () => {
  const directory = folder();
  {
    await using alarm = await replicate(Alarm, { directory });
    const set = () => alarm.with({ idempotencyKey: "k" }).set({ in: 20 }, "once");
    const began = Date.now();
    expect(await set()).toBe(await set());
    await until(async () => expect(await alarm.object.history()).toEqual([["once", expect.any(Number)]]));
    expect((await alarm.object.history())[0]?.[1]).toBeGreaterThanOrEqual(began + 20);
  }
  await expect(open(classes, { directory })).rejects.toThrow("the data is that of replicate()");
});

test("in a dedicated thread, a timer that kills it fails alone", async () => {
  await using app = await open<typeof classes>(MODULE, QUIET);
  await Promise.all([app.Alarm.get("a").hang(), app.Alarm.get("a").set({ in: 0 }, "pay a")]);
  await until(async () => expect(await app.Account.get("a").total()).toBe(1));
  const [timer] = await all(app.Alarm.timers("a"));
  expect(timer).toMatchObject({ key: "exit", error: expect.stringContaining("exited with code 3") });
  await app.cancelTimer({ class: "Alarm", id: "a", key: "exit" });
  expect(await all(app.Alarm.timers("a"))).toEqual([]);
});

test("in a dedicated thread, an interval that kills it while it catches up fails at that occurrence", async () => {
  const options = { directory: folder(), peers: 1, ...QUIET };
  {
    await using script = await open(classes, { ...options, runTimers: false });
    await script.Alarm.get("a").set({ every: 1 }, "exit at the third");
  }
  await using app = await open<typeof classes>(MODULE, options);
  await until(async () => expect(await all(app.Alarm.timers("a"))).toMatchObject([{ error: expect.any(String) }]));
  expect(await app.Alarm.get("a").history()).toHaveLength(2);
});

test("an attached app has the same objects, and its calls take effect once when the owner ends", async () => {
  const options = { directory: folder(), attach: true } as const;
  await using owner = await open(classes, options);
  await using guest = await open<typeof classes>(MODULE, options);
  await owner.Account.get("a").add(1_000);
  const transfers = async (app: typeof owner, count: number) => {
    for (let at = 0; at < count; at++) await app.Account.get("a", { timeoutMs: 60_000 }).transfer("b", 1);
  };
  await Promise.all([transfers(owner, 50).then(() => owner.stop()), transfers(guest, 300)]);
  expect(await Promise.all(["a", "b"].map((id) => guest.Account.get(id).total()))).toEqual([650, 350]);
});

test("the calls of a process that cannot take over say why", async () => {
  const options = { directory: folder(), attach: true, peers: 1, ...QUIET } as const;
  await using owner = await open(classes, options);
  await using guest = await open<typeof classes>(MODULE, options);
  const events = guest.cluster.events();
  rmSync(options.directory, { recursive: true });
  await owner.stop();
  for await (const _ of events);
  // The objects stop a few promises after the cluster.
  await setImmediate();
  await expect(guest.Account.get("a").total()).rejects.toMatchObject({
    code: "ERR_STOPPED",
    // The owner may notice the loss before it stops. Otherwise the guest does, when it tries to take over.
    cause: { message: expect.stringMatching(/was deleted, moved, unmounted or replaced.*\. Bring it back/) },
  });
});
