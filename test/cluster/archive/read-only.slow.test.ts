import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkedText } from "../../../src/cluster/directory/checked-json.ts";
import { emit, open, restore } from "../../../src/index.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";
import { compiled } from "../../built/compiled.ts";
import { filesIn, newDirectory, newPlace, ON_REQUEST, problemLog } from "./fixtures/clusters.ts";
import type Classes from "./fixtures/counter.ts";

/** Classes from a module are not shared between two calls of `open`, so the second attaches as another process would. */
const CLASSES = compiled("test/cluster/archive/fixtures/counter.ts");

/** The cheapest cluster. A verification would start a process at each restart. */
const ONE = { peers: 1, verify: false } as const;

function attach(directory: string, url: string, readOnly: boolean) {
  const { logger } = problemLog();
  const archive = { url, ...ON_REQUEST };
  return open<typeof Classes>(CLASSES, { ...ONE, directory, archive, attach: true, readOnly, logger });
}

async function restoredCount(url: string): Promise<number> {
  const directory = newDirectory();
  await restore(url, directory, { peers: 1 });
  await using app = await open<typeof Classes>(CLASSES, { ...ONE, directory, readOnly: true });
  return await app.Counter.get("a").read();
}

test("a read-only owner writes to the archive only for the commands of other processes", async () => {
  const { directory, url, unplug } = newPlace();
  const copy = newDirectory();
  {
    await using production = await attach(directory, url, false);
    await production.Counter.get("a").add();
  }
  cpSync(directory, copy, { recursive: true });
  const before = filesIn(url);
  for (const path of [copy, directory]) {
    await using owner = await attach(path, url, true);
    await using guest = await attach(path, url, false);
    for (const app of [owner, guest]) {
      expect(await app.Counter.get("a").read()).toBe(1);
      await app.archived(PATIENT);
    }
  }
  expect(filesIn(url)).toEqual(before);
  {
    await using owner = await attach(directory, url, true);
    await using guest = await attach(directory, url, false);
    await guest.Counter.get("a").add();
    await owner.archived(PATIENT);
    expect(await restoredCount(url)).toBe(2);
  }

  // The copy is outdated now. The advice of its refusal works, also for a second reader, and with the archive away.
  expect((await raftError(attach(copy, url, false))).message).toContain("readOnly: true");
  const after = filesIn(url);
  {
    await using owner = await attach(copy, url, true);
    await using guest = await attach(copy, url, true);
    await guest.archived(PATIENT);
    const plugIn = unplug();
    await owner.archived(PATIENT);
    plugIn();
  }
  expect(filesIn(url)).toEqual(after);
});

test("a read-only owner keeps the recorded retainMs, and says so if there is none", async () => {
  const { directory, url } = newPlace();
  const { logger, problems } = problemLog();
  const start = (readOnly: boolean, retainMs: number) =>
    open<typeof Classes>(CLASSES, { ...ONE, directory, archive: { url, retainMs }, attach: true, readOnly, logger });
  const purgeThroughReader = async () => {
    await using owner = await start(true, 1_000);
    await using guest = await start(false, 2_000);
    const until = Number((await guest.purge())?.archivedUntil);
    return { until, problems: (await owner.health()).problems.filter(({ code }) => code === "archive-failed") };
  };
  await (await start(false, 3_600_000)).stop();
  const began = Date.now();
  const recorded = await purgeThroughReader();
  expect(recorded.until).toBeGreaterThanOrEqual(began + 3_600_000);
  expect(recorded.until).toBeLessThanOrEqual(Date.now() + 3_600_000);
  expect(recorded.problems).toEqual([]);

  // An earlier version saves the list without that value.
  const file = join(directory, "archive@writers");
  const { cluster, writers } = JSON.parse(readFileSync(file, "utf8"));
  writeFileSync(file, checkedText({ cluster, writers }));
  const said = expect.stringContaining("no writing one has recorded its retainMs");
  expect(await purgeThroughReader()).toMatchObject({ until: 8.64e15, problems: [{ advice: said }] });
  expect(problems).toContainEqual(said);
});

class Order {
  static readonly history = true;
  static readonly indexes = { byCents: ["cents"] } as const;
  cents = 0;
  pay(): void {
    emit({ cents: ++this.cents });
  }
  total(): number {
    return this.cents;
  }
}

/** A directory with two payments, of which its archive has the first, and a copy of it with only that one. */
async function withUnsentCall() {
  const [{ directory, url }, outdated] = [newPlace(), newDirectory()];
  const start = (options: object) => open({ Order }, { ...ONE, directory, logger: problemLog().logger, ...options });
  for (const archive of [url, undefined]) {
    if (archive === undefined) cpSync(directory, outdated, { recursive: true });
    await using app = await start({ archive });
    await app.Order.waitForIndex("byCents");
    await app.Order.get("1", PATIENT).pay();
  }
  const archive = { url, ...ON_REQUEST, wait: "all" };
  return { url, outdated, start: (options: object) => start({ archive, ...options }) };
}

async function expectHeld(read: (limits: { timeoutMs: number }) => Promise<unknown>): Promise<void> {
  const causeOf = async () => (await raftError(read({ timeoutMs: 200 }))).message;
  await expect.poll(causeOf).toContain("a read-only process does not send them");
}

test.each(["archived", "a change"])('readers with wait: "all" get no unsent call until %s', async (release) => {
  const { url, start } = await withUnsentCall();
  const before = filesIn(url);
  await using owner = await start({ attach: true, readOnly: true });
  await using guest = await start({ attach: true, readOnly: true });
  const reads = [owner, guest].flatMap((app) => [
    app.Order.get("1", PATIENT).total(),
    app.Order.exists("1", PATIENT),
    app.Order.list(PATIENT),
    app.Order.find("byCents", PATIENT),
    app.Order.count("byCents", PATIENT),
    app.Order.lastPosition(PATIENT),
    app.Order.changes({ after: 0 }).next(),
  ]);
  let settled = 0;
  for (const read of reads) read.finally(() => settled++).catch(() => {});
  for (const app of [owner, guest]) await expectHeld((limits) => app.Order.list(limits));
  expect([settled, filesIn(url)]).toEqual([0, before]);

  await using writer = await start({ attach: true, archive: { url, wait: "none" } });
  await (release === "archived" ? writer.archived(PATIENT) : writer.Order.get("2", PATIENT).pay());
  expect((await Promise.all(reads))[0]).toBe(2);
  const directory = newDirectory();
  await restore(url, directory);
  await using copy = await start({ directory, readOnly: true });
  expect(await copy.Order.get("1", PATIENT).total()).toBe(2);
});

test("a reader without attach waits too, also after a takeover and for an empty archive", async () => {
  const { url, start } = await withUnsentCall();
  for (const prepare of [
    () => {},
    () => restore(url, newDirectory(), { takeOver: true }),
    () => rmSync(url, { recursive: true }),
  ]) {
    await prepare();
    await using reader = await start({ readOnly: true });
    await expectHeld((limits) => reader.Order.list(limits));
  }
});

test("a reader of an outdated copy does not wait", async () => {
  const { outdated, start } = await withUnsentCall();
  await (await start({})).stop();
  await using reader = await start({ directory: outdated, readOnly: true });
  expect(await reader.Order.get("1", PATIENT).total()).toBe(1);
});
