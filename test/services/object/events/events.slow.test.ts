import { expect, test, vi } from "vitest";
import { emit, type Objects, RaftError } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";

/** It stays small through thousands of events. */
class Account {
  balance = 0;
  add(amount: number): void {
    this.balance += amount;
    emit({ amount });
  }
}

const until = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 5 });
const addMany = (app: Objects<{ Account: typeof Account }>, count: number) =>
  Promise.all(Array.from({ length: count }, (_, at) => app.Account.get(`${at % 500}`).add(1)));

test("a subscription has one object's events, from its place among the calls on", async () => {
  await using app = await openInMemory({ Account });
  const stop = new AbortController();
  void app.Account.get("a").add(1);
  const events = app.Account.events("a", { signal: stop.signal });
  await Promise.all([app.Account.get("b").add(2), app.Account.get("a").add(3)]);
  expect((await events.next()).value).toEqual({ event: { amount: 3 }, position: 3, eventId: expect.any(String) });
  // A quiet object's subscriber outlasts the retention of others' events.
  const next = events.next();
  await addMany(app, 11_000);
  await app.Account.get("a").add(4);
  expect((await next).value).toEqual({ event: { amount: 4 }, position: 11_004, eventId: expect.any(String) });
  const rest = all(events);
  stop.abort();
  expect(await rest).toEqual([]);
});

test("subscribers resume from their positions, or learn that they cannot", async () => {
  const app = await openInMemory({ Account });
  await addMany(app, 11_000);
  const resumed = Array.from({ length: 500 }, (_, id) => app.Account.events(`${id}`, { after: 2_000 }).next());
  expect((await Promise.all(resumed)).map(({ value }) => value?.position)).toEqual(resumed.map((_, id) => 2_001 + id));
  await expect(app.Account.events("1", { after: 5 }).next()).rejects.toMatchObject({ code: "ERR_COMPACTED" });
  await expect(app.Account.events("1", { after: 1e6 }).next()).rejects.toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
  const waiting = expect(app.Account.events("1").next()).rejects.toMatchObject({ code: "ERR_STOPPED" });
  await app.stop();
  await waiting;
});

test("a consumer gets all events in order, through failures and its own absence", async () => {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Account });
  const seen: number[] = [];
  let fails = true;
  const handler = async ({ position }: { position: number }) => {
    if (position === 2 && fails) {
      fails = false;
      throw new Error("no mail today");
    }
    seen.push(position);
  };
  const first = await app.consume("mail", handler);
  await expect(app.consume("mail", handler)).rejects.toThrow("does not run yet");
  await addMany(app, 3);
  await until(() => expect(seen).toEqual([1, 2, 3]));
  expect(cluster.warnings).toEqual([expect.stringContaining("no mail today")]);
  await first.stop();
  await addMany(app, 12_000);
  const second = await app.consume("mail", handler);
  await until(() => expect(seen.length).toBe(12_003));
  expect(seen).toEqual(seen.map((_, at) => at + 1));
  await second.stop();
  await addMany(app, 11_000);
  expect(cluster.events().first).toBe(12_004);
  expect([await app.removeConsumer("mail"), await app.removeConsumer("mail")]).toEqual([true, false]);
  await addMany(app, 1);
  expect(cluster.events().first).toBe(13_005);
  await cluster.store.stop();
});

test("one process runs a consumer at a time, and another continues when it is cut off", async () => {
  const cluster = new MemoryCluster();
  const [one, other] = await Promise.all([cluster.openMany({ Account }), cluster.openMany({ Account })]);
  const seen: string[] = [];
  let lost: AbortSignal | undefined;
  const lease = { leaseMs: 200 };
  await one.consume(
    "mail",
    ({ position }, { signal }) => {
      seen.push(`one ${position}`);
      lost = signal;
      return position === 2 ? new Promise(() => {}) : undefined;
    },
    lease,
  );
  await addMany(other, 3);
  await until(() => expect(seen).toEqual(["one 1", "one 2"]));
  // The next renewal is stuck on its way, so no more follow.
  let deliver: (() => void) | undefined;
  cluster.fault = (apply) => new Promise<void>((resolve) => (deliver = resolve)).then(apply);
  await until(() => expect(deliver).toBeDefined());
  await other.consume("mail", ({ position }) => seen.push(`other ${position}`), lease);
  await until(() => expect(seen.slice(-2)).toEqual(["other 2", "other 3"]));
  deliver?.();
  await until(() => expect(lost?.aborted).toBe(true));
  await Promise.all([one.stop(), other.stop()]);
});

test("a consumer continues after a renewal of unknown outcome", async () => {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Account });
  const seen = new Set<number>();
  await addMany(app, 2);
  await app.consume("mail", ({ position }) => {
    if (!seen.has(position)) {
      cluster.fault = (apply) => apply().then(() => Promise.reject(new RaftError("ERR_UNKNOWN_OUTCOME", "lost")));
    }
    seen.add(position);
  });
  await until(() => expect([seen.size, cluster.fault]).toEqual([2, undefined]));
  await addMany(app, 2);
  await until(() => expect([...seen]).toEqual([1, 2, 3, 4]));
  await app.stop();
});

test("the events of all objects begin at the subscription, not at the iteration", async () => {
  await using app = await openInMemory({ Account });
  await addMany(app, 1);
  const events = app.events();
  await addMany(app, 2);
  expect((await events.next()).value).toMatchObject({ position: 2, id: "0" });
});

/** Leaves the first process in the handler of event 1 without its lease, and the second in that of the same event. */
async function loseLease() {
  const cluster = new MemoryCluster();
  const [one, other] = await Promise.all([cluster.openMany({ Account }), cluster.openMany({ Account })]);
  const calls: { by: string; position: number; eventId: string; signal: AbortSignal; finish: () => void }[] = [];
  const consume = (app: typeof one, by: string) =>
    app.consume(
      "mail",
      ({ position, eventId }, { signal }) =>
        new Promise<void>((finish) => {
          calls.push({ by, position, eventId, signal, finish });
          if (position > 1) finish();
        }),
      { leaseMs: 100 },
    );
  await addMany(one, 2);
  await consume(one, "one");
  await until(() => expect(calls).toHaveLength(1));
  let deliver: (() => void) | undefined;
  cluster.fault = (apply) => new Promise<void>((resolve) => (deliver = resolve)).then(apply);
  await until(() => expect(deliver).toBeDefined());
  await consume(other, "other");
  await until(() => expect(calls).toHaveLength(2));
  const stop = () => Promise.all([one.stop(), other.stop()]);
  return { cluster, calls, deliver: deliver as () => void, stop };
}

test.each(["before", "after"])("a success counts that comes %s the loss of the lease is noticed", async (when) => {
  const { cluster, calls, deliver, stop } = await loseLease();
  const [first, second] = calls;
  expect(second?.eventId).toBe(first?.eventId);
  if (when === "before") first?.finish();
  deliver();
  await until(() => expect(cluster.warnings).toContainEqual(expect.stringContaining("has lost its lease at event 1")));
  // By the second report of the other process's handler, this one has usually stopped waiting for its own.
  if (when === "after") await until(() => expect(cluster.warnings.join()).toContain("for over 400 ms"));
  first?.finish();
  await until(() => expect(calls.map(({ position }) => position)).toContain(2));
  await until(() => expect(second?.signal.aborted).toBe(true));
  await stop();
});

test("a handler that hangs is reported at doubling intervals", async () => {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Account });
  await addMany(app, 1);
  await app.consume("mail", () => new Promise(() => {}), { leaseMs: 100 });
  await until(() => expect(cluster.warnings.length).toBeGreaterThan(1));
  expect(cluster.warnings.slice(0, 2)).toEqual(
    [200, 400].map((ms) => expect.stringContaining(`the consumer mail has been handling event 1 for over ${ms} ms`)),
  );
  await app.stop();
});

test("a consumer can start from now, and be moved past an event that it cannot handle", async () => {
  const cluster = new MemoryCluster();
  const [app, operator] = [await cluster.openMany({ Account }), await cluster.openMany({ Account })];
  await addMany(app, 2);
  const seen: number[] = [];
  const handler = ({ position }: { position: number }) => {
    if (position === 4) throw new Error("poison");
    seen.push(position);
  };
  await app.consume("mail", handler, { from: "now", leaseMs: 200 });
  await addMany(app, 3);
  expect(await operator.skipEvent("mail", 5)).toBe(false);
  await until(async () => expect(await operator.skipEvent("mail", 4)).toBe(true));
  await until(() => expect(seen).toEqual([3, 5]));
  expect(await operator.skipEvent("mail", 4)).toBe(false);
  await expect(operator.skipEvent("post", 4)).rejects.toThrow("that of a consumer (mail), got 'post'");
  await app.stop();
  await cluster.store.stop();
});
