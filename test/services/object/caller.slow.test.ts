import { expect, onTestFinished, test } from "vitest";
import { replicate } from "../../../src/services/object/replicate.ts";
import type Clocks from "./fixtures/clocks.ts";
import type Odd from "./fixtures/odd.ts";
import type Stock from "./fixtures/stock.ts";

const STOCK = new URL("./fixtures/stock.ts", import.meta.url);

async function replicateStock(options = {}) {
  const stock = await replicate<typeof Stock>(STOCK, options);
  onTestFinished(() => stock.stop());
  const leader = await stock.supervisor.leader();
  const entries = async () => (await leader.status()).commitIndex;
  return { stock, entries };
}

test("calls that are made together share log entries, and each succeeds or fails by itself", async () => {
  const { stock, entries } = await replicateStock();
  const { object } = stock;
  await object.receive("nut", 1);
  const before = await entries();
  const ended = await Promise.allSettled([
    object.receive("bolt", 1),
    object.ship("bolt", 2),
    object.receive("bolt", 1),
    object.touch(),
    object.echo(new Map([["a", 1]])),
  ]);
  expect(ended).toEqual([
    { status: "fulfilled", value: 1 },
    { status: "rejected", reason: expect.objectContaining({ name: "SoldOut", item: "bolt", left: 1 }) },
    { status: "fulfilled", value: 2 },
    { status: "rejected", reason: expect.objectContaining({ name: "TypeError" }) },
    { status: "fulfilled", value: [new Map([["a", 1]])] },
  ]);
  expect((await entries()) - before).toBe(1);
});

test("whatever a method returns or throws, the calls that share its entry get their own results", async () => {
  const odd = await replicate<typeof Odd>(new URL("./fixtures/odd.ts", import.meta.url));
  onTestFinished(() => odd.stop());
  const { object } = odd;
  const calls = [
    object.nest(70),
    object.nest(2_000),
    object.cut(),
    object.circle(),
    object.unreadable(),
    object.fields(),
  ];
  const ended = await Promise.allSettled([object.count(), ...calls, object.count()]);
  expect([ended.at(0), ended.at(-1)]).toEqual([fulfilled(1), fulfilled(2)]);
  expect(ended.slice(1, -1)).toMatchObject([
    { status: "fulfilled" },
    { status: "fulfilled" },
    { status: "rejected", reason: { message: "no \ud83d" } },
    { status: "rejected", reason: { message: "circle", cause: { message: "circle" } } },
    { status: "rejected" },
    { status: "rejected", reason: { message: "fields", code: 7 } },
  ]);
});

test("a call that cannot be sent is refused alone", async () => {
  const { stock } = await replicateStock({ maxCommandBytes: 1_000 });
  const { object } = stock;
  const ended = await Promise.allSettled([
    object.receive("bolt", 1),
    object.echo(Symbol("no data")),
    object.receive("x".repeat(2_000), 1),
    object.receive("y".repeat(700), 1),
    object.receive("z".repeat(700), 1),
    object.receive("bolt", 1),
  ]);
  const refused = { status: "rejected", reason: expect.objectContaining({ code: "ERR_INVALID_COMMAND" }) };
  expect(ended).toEqual([1, refused, refused, 1, 1, 2].map((value) => (value === refused ? value : fulfilled(value))));
});

function fulfilled(value: unknown) {
  return { status: "fulfilled", value };
}

test("calls run in order, whatever options they have", async () => {
  const { stock } = await replicateStock();
  const { signal } = new AbortController();
  const ways = [stock.object, stock.with({ timeoutMs: 4_000 }), stock.with({ signal })];
  const totals = await Promise.all(Array.from({ length: 300 }, (_, at) => ways[(at % 7) % 3]?.receive("bolt", 1)));
  expect(totals).toEqual(Array.from({ length: 300 }, (_, at) => at + 1));
});

test("calls beyond `maxPendingBytes` are refused, though they would share entries", async () => {
  const { stock } = await replicateStock({ maxCommandBytes: 10_000, maxPendingBytes: 100_000 });
  const ended = await Promise.allSettled(Array.from({ length: 5_000 }, () => stock.object.receive("bolt", 1)));
  const refused = ended.filter(({ status }) => status === "rejected");
  // Each call counts for 256 bytes and its own.
  expect(refused.length).toBeGreaterThan(4_500);
  expect(refused[0]).toMatchObject({ reason: { code: "ERR_OVERLOADED", outcome: "not-applied" } });
  expect(await stock.object.count("bolt")).toBe(5_000 - refused.length);
});

test("a call that waits for the clock in its thread fails alone", async () => {
  const clocks = await replicate<typeof Clocks>(new URL("./fixtures/clocks.ts", import.meta.url));
  onTestFinished(() => clocks.stop());
  const { object } = clocks;
  const ended = await Promise.allSettled([object.look(), object.waitForClock(), object.look()]);
  expect(ended.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "fulfilled"]);
  const seen = (await object.all())[2] as unknown[][];
  expect(seen[0]?.[0]).toBeLessThanOrEqual(seen[1]?.[0] as number);
  expect(new Set(seen.flatMap((values) => [values[7], values[8]])).size).toBe(4);
});
