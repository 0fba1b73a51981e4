import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { type Objects, open, replicate, restore } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { type Gap, numberOf, positionOf, withGap } from "../../../../src/services/object/store/events/positions.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { Account } from "../fixtures/classes.ts";
import { exportOf, importOf } from "../transfer.ts";

type App = Objects<{ Account: typeof Account }>;

const UNKNOWN = { code: "ERR_UNKNOWN_POSITION" };
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 5 });
const inFolder = (name: string) => join(temporaryFolder(), name);
const start = (directory = inFolder("data")) => open({ Account }, { directory, peers: 1 });

async function restored(file: string): Promise<string> {
  const directory = inFolder("restored");
  await restore(file, directory);
  return directory;
}

/** Emits an event, and returns it as a subscription to all objects sees it. That of its object must agree. */
async function emitOne(app: App) {
  const [ofAll, ofOne] = [app.events(), app.Account.events("a")];
  await app.Account.get("a").add(1);
  const event = (await ofAll.next()).value as NonNullable<Awaited<ReturnType<typeof ofAll.next>>["value"] & object>;
  expect({ ...(await ofOne.next()).value, class: "Account", id: "a" }).toEqual(event);
  return event;
}

async function expectRefused(app: App, ...events: { position: number }[]): Promise<void> {
  for (const { position: after } of events) {
    await expect(app.events({ after }).next()).rejects.toMatchObject(UNKNOWN);
    await expect(app.Account.events("a", { after }).next()).rejects.toMatchObject(UNKNOWN);
  }
}

async function expectChain(app: App, events: { position: number; eventId: string }[]): Promise<void> {
  let after = 0;
  for (const { position, eventId } of events) {
    expect(position).toBeGreaterThan(after);
    expect((await app.events({ after }).next()).value).toMatchObject({ position, eventId });
    expect((await app.Account.events("a", { after }).next()).value).toMatchObject({ position, eventId });
    after = position;
  }
}

test("restores and imports refuse the positions of every abandoned history, and keep the others", async () => {
  const [first, second] = [inFolder("first"), inFolder("second")];
  await using original = await start();
  const kept = await emitOne(original);
  await original.supervisor.backup(first);
  const lost = await emitOne(original);
  expect([kept.position, lost.position]).toEqual([1, 2]);

  await using one = await start(await restored(first));
  await using twin = await start(await restored(first));
  await expectRefused(one, lost);
  const [ofOne, ofTwin] = await Promise.all([emitOne(one), emitOne(twin)]);
  await one.supervisor.backup(second);
  const exported = await exportOf(one.supervisor.directory);
  const lostOfOne = await emitOne(one);
  expect(lostOfOne.position).toBe(ofOne.position + 1);
  await expectRefused(one, lost, ofTwin);
  await expectRefused(twin, lost, ofOne);

  const all = [kept, lost, ofOne, ofTwin, lostOfOne];
  for (const directory of [await restored(second), await importOf(exported)]) {
    const before = await start(directory);
    const next = await emitOne(before).finally(() => before.stop());
    await using app = await start(directory);
    const last = await emitOne(app);
    expect(last.position, "a restart leaves no gap").toBe(next.position + 1);
    await expectRefused(app, lost, ofTwin, lostOfOne);
    await expectChain(app, [kept, ofOne, next, last]);
    all.push(next, last);
  }
  expect(new Set(all.map(({ eventId }) => eventId)).size).toBe(all.length);
});

test("a consumer and the retention of events go on across a gap", async () => {
  const file = inFolder("backup");
  await using original = await start();
  await (await original.consume("mail", () => {})).stop();
  const kept = await emitOne(original);
  await original.supervisor.backup(file);
  await using app = await start(await restored(file));
  const { position } = await emitOne(app);
  await Promise.all(Array.from({ length: 10_001 }, (_, at) => app.Account.get(`${at % 500}`).add(1)));
  const seen: number[] = [];
  const consumer = await app.consume("mail", (event) => void seen.push(event.position));
  await until(() => expect(seen.length).toBe(10_003));
  expect(seen).toEqual([kept.position, ...seen.slice(1).map((_, at) => position + at)]);
  await consumer.stop();
  await emitOne(app);
  const compacted = { code: "ERR_COMPACTED", firstIndex: position + 3 };
  await expect(app.events({ after: kept.position }).next()).rejects.toMatchObject(compacted);
  await expectRefused(app, { position: 2 });
});

test("the object of replicate refuses an abandoned position", async () => {
  const file = inFolder("backup");
  await using original = await replicate(Account, { directory: inFolder("data"), peers: 1 });
  await original.supervisor.backup(file);
  await using account = await replicate(Account, { directory: await restored(file), peers: 1 });
  await Promise.all([1, 2].map((amount) => account.object.add(amount)));
  await expect(account.events({ after: 1 }).next()).rejects.toMatchObject(UNKNOWN);
  expect((await account.events({ after: 0 }).next()).value).toMatchObject({ event: { amount: 1 } });
});

test("an equal event at the same position has another id after a restore of etcd", async () => {
  const file = inFolder("backup");
  const emitIn = async (directory: string, backsUp: boolean) => {
    await using server = await startEtcd({ peers: 1, directory });
    const options = { etcd: { hosts: server.hosts, prefix: "app/" } };
    if (backsUp) {
      await (await open({ Account }, options)).stop();
      await server.supervisor.backup(file);
    }
    await using app = await open({ Account }, options);
    return await emitOne(app);
  };
  const lost = await emitIn(inFolder("etcd"), true);
  const again = await emitIn(await restored(file), false);
  expect(again).toEqual({ ...lost, eventId: expect.not.stringContaining(lost.eventId) });
});

test("positions stay safe and ascending through many restores, whatever the clock says", () => {
  const clocks = [Date.UTC(2030, 0), 0, Date.UTC(2030, 0), 8.64e15];
  let gaps: readonly Gap[] = [];
  for (let restores = 0; restores < 400; restores++) {
    const last = restores >> 1;
    const [kept, abandoned] = [positionOf(gaps, last), positionOf(gaps, last + 1e9)];
    gaps = withGap(gaps, last, clocks[restores % 4] as number, (restores % 7) / 7);
    const next = positionOf(gaps, last + 1);
    expect(Number.isSafeInteger(next) && next > abandoned).toBe(true);
    expect([kept, abandoned, next].map((position) => numberOf(gaps, position))).toEqual([last, undefined, last + 1]);
  }
  expect(() => withGap([], Number.MAX_SAFE_INTEGER - 1, 0, 0)).toThrow("no positions are left");
});
