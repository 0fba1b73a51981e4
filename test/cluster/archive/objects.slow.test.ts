import { expect, onTestFinished, test } from "vitest";
import { emit, enqueue, open, replicate, restore, schedule } from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";
import { moment, newDirectory, newPlace, ON_REQUEST, problemLog } from "./fixtures/clusters.ts";

const MISMATCH = { code: "ERR_ARCHIVE_MISMATCH" };

class Order {
  items: string[] = [];
  add(item: string) {
    schedule(this, "expire", { in: 3_600_000, key: item });
    enqueue("mail", item);
    emit(item);
    return this.items.push(item);
  }
  expire() {}
  list() {
    return this.items;
  }
  archived() {
    return "a method";
  }
}

async function started<App extends { stop(): Promise<void> }>(opening: Promise<App>): Promise<App> {
  const app = await opening;
  onTestFinished(() => app.stop());
  return app;
}

test("objects are restored to a time, with their timers, tasks, events and receipts", async () => {
  const { directory, url } = newPlace();
  const app = await started(open({ Order }, { directory, archive: url }));
  await app.archived(PATIENT);
  await app.Order.get("1", { idempotencyKey: "first" }).add("tea");
  const at = await moment();
  await app.Order.get("1", { idempotencyKey: "second" }).add("milk");
  await app.archived(PATIENT);

  const restored = newDirectory();
  await restore(url, restored, { at, peers: 1 });
  const copy = await started(open({ Order }, { directory: restored, peers: 1 }));
  expect(await copy.Order.get("1").list()).toEqual(["tea"]);
  const timers: string[] = [];
  for await (const { key } of copy.Order.timers("1")) timers.push(key);
  expect(timers).toEqual(["tea"]);
  expect(await copy.Order.get("1", { idempotencyKey: "first" }).add("tea")).toBe(1);
  expect(await copy.Order.get("1", { idempotencyKey: "second" }).add("jam")).toBe(2);
  const [tasks, events]: [unknown[], unknown[]] = [[], []];
  await copy.work("mail", (input) => void tasks.push(input), { concurrency: 1 });
  await copy.consume("all", ({ event }) => void events.push(event));
  await expect
    .poll(() => [tasks, events])
    .toEqual([
      ["tea", "jam"],
      ["tea", "jam"],
    ]);
  expect(await raftError(copy.archived())).toMatchObject({ code: "ERR_INVALID_OPTION" });
});

test.each([false, true])("a replicated object moves to an empty directory, with attach: %s", async (attach) => {
  const { directory, url } = newPlace();
  const archive = { url, restore: true, wait: "none", ...ON_REQUEST } as const;
  const options = { peers: 1, attach, logger: problemLog().logger, archive };
  const old = await started(replicate(Order, { ...options, directory }));
  await old.object.add("tea");
  await old.archived(PATIENT);
  const successor = await started(replicate(Order, { ...options, directory: newDirectory() }));
  expect(await successor.object.list()).toEqual(["tea"]);
  expect(await successor.object.archived()).toBe("a method");
  await old.object.add("lost");
  expect(await raftError(old.archived(PATIENT))).toMatchObject(MISMATCH);
  await expect
    .poll(() => old.object.list().catch((error) => error))
    .toMatchObject({ code: "ERR_STOPPED", cause: MISMATCH });
  expect(await raftError(old.archived())).toMatchObject(MISMATCH);
  await successor.stop();
  expect(await raftError(successor.archived())).toMatchObject({ code: "ERR_STOPPED" });
});

test("a wait continues across a hot reload", async () => {
  const { directory, url, unplug } = newPlace();
  const options = { directory, peers: 1, logger: problemLog().logger, archive: url };
  const first = await started(open({ Order }, options));
  await first.archived(PATIENT);
  const plugIn = unplug();
  await first.Order.get("1").add("tea");
  const waiting = first.archived({ timeoutMs: Infinity });
  const reloading = started(open({ Order }, options));
  const held = first.archived(PATIENT);
  await reloading;
  plugIn();
  await Promise.all([waiting, held]);
  const restored = newDirectory();
  await restore(url, restored);
  const copy = await started(open({ Order }, { directory: restored, peers: 1 }));
  expect(await copy.Order.get("1").list()).toEqual(["tea"]);
});

test("hosts refuse the option and the call", async () => {
  const { hosts } = await started(startEtcd({ peers: 1 }));
  const etcd = { hosts, prefix: "a/" };
  const refusal = { code: "ERR_INVALID_OPTION", message: expect.stringMatching(/etcd has their data/) };
  const unknown = { code: "ERR_INVALID_OPTION", message: expect.stringContaining("archive: no such option") };
  expect(await raftError(open({ Order }, { etcd, archive: newPlace().url } as never))).toMatchObject(unknown);
  await using app = await open({ Order }, { etcd });
  expect(await raftError(app.archived())).toMatchObject(refusal);
});

test("in memory it checks its options and resolves, and a class of that name keeps working", async () => {
  const app = await openInMemory({ Order });
  await app.archived({ timeoutMs: 0 });
  for (const options of [{ timeout: 1 }, { timeoutMs: -1 }, { signal: {} }, 5, null]) {
    expect(await raftError(app.archived(options as never))).toMatchObject({ code: "ERR_INVALID_OPTION" });
  }
  expect(await raftError(app.archived({ signal: AbortSignal.abort() }))).toMatchObject({ code: "ERR_ABORTED" });
  await app.stop();
  expect(await raftError(app.archived())).toMatchObject({ code: "ERR_STOPPED" });
  await using hiding = await openInMemory({ archived: Order }, { logger: problemLog().logger });
  expect(await hiding.archived.get("1").add("tea")).toBe(1);
});
