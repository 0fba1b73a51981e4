import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { unlessThrown } from "../../../src/base/errors/thrown.ts";
import { type ArchiveOptions, enqueue, open, restore, Supervisor } from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { PATIENT, raftError, startCluster } from "../../actors/fixtures/cluster.ts";
import { append, newDirectory, newPlace, ON_REQUEST, problemLog } from "./fixtures/clusters.ts";

const MISMATCH = { code: "ERR_ARCHIVE_MISMATCH" };

class Order {
  static reads = ["total"] as const;
  cents = 0;
  pay(cents: number) {
    enqueue("charge", cents);
    this.cents += cents;
    return this.cents;
  }
  total() {
    return this.cents;
  }
}

async function start(directory: string, archive: ArchiveOptions, others = {}) {
  const options = {
    directory,
    peers: 1,
    logger: problemLog().logger,
    archive: { ...ON_REQUEST, ...archive },
    ...others,
  };
  const app = await open({ Order }, options);
  onTestFinished(() => app.stop());
  return app;
}

test("a task runs once it is archived, and a replaced app runs none that its successor lacks", async () => {
  const { directory, url, unplug } = newPlace();
  const app = await start(directory, { url, wait: "work" });
  const charged: unknown[] = [];
  await app.work("charge", (cents) => void charged.push(cents));
  await app.archived(PATIENT);
  const plugIn = unplug();
  await app.Order.get("1").pay(1);
  expect(await raftError(app.archived({ timeoutMs: 200 }))).toMatchObject({ code: "ERR_TIMEOUT" });
  expect(charged).toEqual([]);
  plugIn();
  await expect.poll(() => charged).toEqual([1]);

  await restore(url, newDirectory(), { takeOver: true });
  await app.Order.get("1")
    .pay(2)
    .catch(() => {});
  expect(await app.closed()).toMatchObject(MISMATCH);
  expect(charged).toEqual([1]);
});

test("during an outage, reads are answered until a write is not archived", async () => {
  const { directory, url, unplug } = newPlace();
  const app = await start(directory, { url, wait: "all" });
  expect(await app.Order.get("1", PATIENT).pay(1)).toBe(1);
  const plugIn = unplug();
  expect([await app.Order.get("1").total(), (await app.Order.list()).ids]).toEqual([1, ["1"]]);
  const write = app.Order.get("1", PATIENT).pay(2);
  await expect
    .poll(() =>
      app.Order.get("1", { timeoutMs: 200 })
        .total()
        .catch((error) => error.cause),
    )
    .toMatchObject({ code: "ERR_ARCHIVE_FAILED" });
  plugIn();
  expect(await write).toBe(3);
  const last = app.Order.get("1", PATIENT).pay(4);
  await app.stop();
  expect([await last, await app.closed()]).toEqual([7, undefined]);
});

test("an attached process follows its own option, and ends at a conflict while the owner serves on", async () => {
  const { directory, url } = newPlace();
  const owner = await start(directory, { url, wait: "none" }, { attach: true });
  // A read-only handle attaches, where another one would replace the owner's.
  const attached = await start(directory, { url, wait: "all" }, { attach: true, readOnly: true });
  const segments = readdirSync(join(url, "log")).length;
  await owner.Order.get("1").pay(1);
  expect(await attached.Order.get("1", PATIENT).total()).toBe(1);
  expect(readdirSync(join(url, "log")).length).toBeGreaterThan(segments);

  writeFileSync(join(url, "log", nextSegment(url)), "not this directory's");
  await owner.Order.get("1").pay(2);
  await raftError(attached.Order.get("1", PATIENT).total());
  expect(await attached.closed()).toMatchObject(MISMATCH);
  expect(await owner.Order.get("1").total()).toBe(3);
});

test("after a takeover a worker with a backlog is aborted, and every handle is closed", async () => {
  const { directory, url } = newPlace();
  const earlier = await start(directory, { url, wait: "none" });
  let isClosed = false;
  void earlier.closed().then(() => (isClosed = true));
  const app = await start(directory, { url, wait: "none" });
  const signals: AbortSignal[] = [];
  const handler = (_: unknown, { signal }: { signal: AbortSignal }) => new Promise(() => signals.push(signal));
  await app.work("charge", handler, { concurrency: 1, leaseMs: 3_600_000, stopMs: 3_600_000 });
  for (const cents of [1, 2, 3]) await app.Order.get("1").pay(cents);
  await expect.poll(() => signals).toHaveLength(1);
  await restore(url, newDirectory(), { takeOver: true });
  expect(isClosed).toBe(false);
  await raftError(app.archived(PATIENT));
  const reasons = await Promise.all([app.closed(), earlier.closed(), app.supervisor.closed()]);
  expect(reasons).toMatchObject([MISMATCH, MISMATCH, MISMATCH]);
  expect(signals[0]?.aborted).toBe(true);
});

test("an earlier handle follows the wait of a later open, and a read-only start reads what is archived", async () => {
  const { directory, url, unplug } = newPlace();
  const earlier = await start(directory, { url, wait: "none" });
  const charged: unknown[] = [];
  await earlier.work("charge", (cents) => void charged.push(cents));
  const app = await start(directory, { url, wait: "all" });
  await app.archived(PATIENT);
  const plugIn = unplug();
  const payment = earlier.Order.get("1", PATIENT).pay(1);
  await expect
    .poll(() => earlier.Order.list({ timeoutMs: 200 }).catch((error) => error.cause))
    .toMatchObject({ code: "ERR_ARCHIVE_FAILED" });
  expect(charged).toEqual([]);
  plugIn();
  await payment;
  await expect.poll(() => charged).toEqual([1]);
  await app.stop();
  const reader = await start(directory, { url, wait: "all" }, { readOnly: true });
  expect(await reader.Order.get("1").total()).toBe(1);
});

test("stop() abandons a thread that hangs in the archive's folder", async () => {
  const { directory, url } = newPlace();
  const cluster = await startCluster({ directory, peers: 1, archive: url, logger: problemLog().logger });
  await cluster.archived(PATIENT);
  // Opening a FIFO blocks until it has a writer.
  const fifo = join(url, "log", nextSegment(url));
  execFileSync("mkfifo", [fifo]);
  onTestFinished(() => void unlessThrown(() => closeSync(openSync(fifo, constants.O_WRONLY | constants.O_NONBLOCK))));
  await append(cluster, "a");
  await cluster.stop();
  expect(await cluster.closed()).toBeUndefined();
});

test("only objects have work that can wait", async () => {
  const { directory, url } = newPlace();
  const options = { directory, archive: { url, wait: "work" } } as const;
  const starts = [Supervisor.start(options), Supervisor.start({ ...options, attach: true }), startEtcd(options)];
  const refusal = {
    code: "ERR_INVALID_OPTION",
    message: expect.stringMatching(/^archive\.wait: .*"all" or "none".*'work'/),
  };
  expect(await Promise.all(starts.map(raftError))).toMatchObject([refusal, refusal, refusal]);
});

test("closed() resolves with nothing after stop(), and a class of that name keeps working", async () => {
  const app = await openInMemory({ Order });
  expect(await Promise.all([app.closed(), app.stop()])).toEqual([undefined, undefined]);
  await using hiding = await openInMemory({ closed: Order }, { logger: problemLog().logger });
  expect(await hiding.closed.get("1").pay(1)).toBe(1);
});

function nextSegment(url: string): string {
  const numbers = readdirSync(join(url, "log")).map(Number).filter(Number.isInteger);
  return String(Math.max(...numbers) + 1).padStart(12, "0");
}
