import { expect, test } from "vitest";
import { emit, RaftError } from "../../../../src/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

class Invoice {
  announce(count: number): void {
    for (let at = 0; at < count; at++) emit(at);
  }
}

const firstOf = (events: AsyncGenerator<{ position: number }>) =>
  events.next().then(
    ({ value }) => value.position,
    ({ code }) => code,
  );

/** An app whose queries time out until `recover` is called. */
async function startOutage() {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Invoice });
  await app.Invoice.get("1").announce(1);
  const { read } = cluster.store;
  cluster.store.read = async () => {
    await new Promise((resolve) => setImmediate(resolve));
    throw new RaftError("ERR_TIMEOUT", "away");
  };
  const firsts = [{}, { after: 1 }]
    .flatMap((options) => [app.events(options), app.Invoice.events("1", options)])
    .map(firstOf);
  return { app, firsts, recover: () => Object.assign(cluster.store, { read }) };
}

test("subscriptions that begin in an outage outlast a call, and get the events of the calls after them", async () => {
  const { app, firsts, recover } = await startOutage();
  await using _ = app;
  const patient = app.Invoice.get("1", { timeoutMs: 600_000 }).announce(1);
  await expect(app.Invoice.exists("2")).rejects.toMatchObject({ code: "ERR_TIMEOUT" });
  recover();
  await patient;
  expect(await Promise.all(firsts)).toEqual([2, 2, 2, 2]);
});

test("subscriptions that wait through an outage do not hold up stop()", async () => {
  const { app, firsts, recover } = await startOutage();
  await app.stop();
  expect(await Promise.all(firsts.slice(0, 2))).toEqual(["ERR_STOPPED", "ERR_STOPPED"]);
  recover();
});

test("a subscription to one object gets the events that are kept for a consumer, also if it falls behind", async () => {
  await using app = await new MemoryCluster().openMany({ Invoice });
  await (await app.consume("audit", () => {})).stop();
  const slow = app.Invoice.events("1");
  await app.Invoice.get("1").announce(2);
  expect(await firstOf(slow)).toBe(1);
  for (let round = 0; round < 12; round++) await app.Invoice.get("2").announce(1_000);
  await app.Invoice.get("1").announce(1);
  expect(await firstOf(app.Invoice.events("1", { after: 12_002 }))).toBe(12_003);
  for (const events of [slow, app.Invoice.events("1", { after: 1 })])
    expect([await firstOf(events), await firstOf(events)]).toEqual([2, 12_003]);
});

test("no subscription resumes at an event that the store has dropped", async () => {
  await using app = await new MemoryCluster().openMany({ Invoice });
  const live = firstOf(app.Invoice.events("1"));
  await app.Invoice.get("1").announce(1);
  await live;
  await app.Invoice.get("2").announce(10_000);
  const firsts = [app.events({ after: 0 }), app.Invoice.events("1", { after: 0 })].map(firstOf);
  expect(await Promise.all(firsts)).toEqual(["ERR_COMPACTED", "ERR_COMPACTED"]);
});
