import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { restore } from "../../src/actors/backups.ts";
import { receive } from "../../src/object/legacy/sent.ts";
import { replicate } from "../../src/object/replicate.ts";
import type Clocks from "./fixtures/clocks.ts";

const CLOCKS = new URL("./fixtures/clocks.ts", import.meta.url);

test("clocks and random numbers are the same on every peer, and after a restart", async () => {
  const started = Date.now();
  const clocks = await replicate<typeof Clocks>(CLOCKS);
  onTestFinished(() => clocks.stop());
  const before = Date.now();
  for (let at = 0; at < 20; at++) {
    const time = await clocks.object.look();
    expect(time).toBeGreaterThanOrEqual(before);
    expect(time).toBeLessThanOrEqual(Date.now());
  }
  const { supervisor } = clocks;
  await supervisor.peer("p2").crash();
  await supervisor.peer("p2").start();
  const { index } = await supervisor.session().read(["all"]);
  const options = { consistency: "local", minIndex: index, timeoutMs: 60_000 } as const;
  const states = await Promise.all(supervisor.peers.map((peer) => peer.query(["all"], options)));
  expect(states[1]).toEqual(states[0]);
  expect(states[2]).toEqual(states[0]);
  const [[loaded], [made], seen] = receive(states[0]) as [[number], [Date], unknown[][]];
  expect(loaded).toBe(Date.UTC(2000, 0));
  expect(made.getTime()).toBeGreaterThanOrEqual(started);
  expect(new Set(seen.map((values) => values[5])).size).toBe(20);
  expect(new Set(seen.flatMap((values) => [values[7], values[8]])).size).toBe(40);
});

test("a restored backup draws the random numbers that clients were told", async () => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-object-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const clocks = await replicate<typeof Clocks>(CLOCKS);
  onTestFinished(() => clocks.stop());
  await clocks.object.look();
  const told = await clocks.object.all();
  await clocks.supervisor.backup(join(folder, "backup"));
  await restore(join(folder, "backup"), join(folder, "restored"));
  const restored = await replicate<typeof Clocks>(CLOCKS, { directory: join(folder, "restored") });
  onTestFinished(() => restored.stop());
  expect((await restored.object.all()).slice(1)).toEqual(told.slice(1));
});

test("a method that waits or leaves work for later fails, and the cluster goes on", async () => {
  const { object, stop, supervisor } = await replicate<typeof Clocks>(CLOCKS);
  onTestFinished(() => supervisor.stop());
  expect(stop).toBeDefined();
  await object.look();
  await expect(object.waitForClock()).rejects.toThrow("the clock stands still");
  await expect(object.later()).rejects.toThrow(
    "setTimeout in a method: it has to do all of its work before it returns",
  );
  await expect(object.then_()).rejects.toThrow("a promise in a method");
  await expect(object.await_()).rejects.toThrow("a promise in a method");
  await new Promise((resolve) => setTimeout(resolve, 600));
  expect((await object.all())[2]).toHaveLength(1);
  for (const peer of supervisor.peers) expect((await peer.status()).incarnation).toBe(1);
});
