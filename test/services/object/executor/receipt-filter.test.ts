import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { hashOf } from "../../../../src/services/object/common/ids.ts";
import { ReceiptFilter } from "../../../../src/services/object/executor/receipt-filter.ts";
import { type Effect, PUT_RECEIPT } from "../../../../src/services/object/store/protocol.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const range = (from: number, count: number) => Array.from({ length: count }, (_, at) => from + at);
const keysOf = (from: number, count: number) => range(from, count).map((number) => hashOf(`${number}`));
const putOf = (key: string): Effect => [PUT_RECEIPT, key, [0, "", ""]];

test("the filter answers once its scan is complete, and has few false positives", () => {
  const filter = new ReceiptFilter();
  const [stored, added, others] = [keysOf(0, 20_000), keysOf(20_000, 20_000), keysOf(40_000, 20_000)];
  filter.addPage(stored);
  filter.addEffects(added.map(putOf));
  expect(others.some((key) => filter.lacks(key))).toBe(false);
  filter.addPage([]);
  expect([...stored, ...added].some((key) => filter.lacks(key))).toBe(false);
  expect(others.filter((key) => !filter.lacks(key)).length).toBeLessThan(5);
});

test("it abandons the scan of too many keys, and is full after as many new ones", () => {
  const filter = new ReceiptFilter(10);
  filter.addPage(keysOf(0, 11));
  expect([filter.scanFrom, filter.lacks("other"), filter.isFull]).toEqual([undefined, false, false]);
  filter.addEffects(keysOf(11, 11).map(putOf));
  expect(filter.isFull).toBe(true);
});

function setUp() {
  const cluster = new MemoryCluster();
  const runs: number[] = [];
  class Counter {
    count = 0;
    add(key: number): number {
      runs.push(key);
      return ++this.count;
    }
  }
  const open = async (isAlone = () => true) => {
    const app = await cluster.openMany({ Counter }, { isAlone });
    const add = (key: number) => app.Counter.get("a", { idempotencyKey: `${key}` }).add(key);
    return { add, stop: () => app.stop() };
  };
  return { cluster, runs, open };
}

test("a sole owner soon looks up no new key, and still every key of earlier runs", async () => {
  const { cluster, runs, open } = setUp();
  const first = await open();
  await Promise.all(range(0, 300).map(first.add));
  await first.stop();
  const second = await open();
  for (const key of range(300, 10)) await second.add(key);
  const read = vi.spyOn(cluster.store, "read");
  for (const key of range(310, 10)) await second.add(key);
  expect(read.mock.calls.filter(([query]) => (query as { ask: string }).ask === "view")).toEqual([]);
  for (const key of range(0, 320)) expect(await second.add(key)).toBe(key + 1);
  expect(runs).toEqual(range(0, 320));
  await second.stop();
});

test("a repeated key never runs its method again, across restarts, lost replies and other writers", async () => {
  const kind = fc.constantFrom(...Array(12).fill("call"), "many", "restart", "lost reply", "other writer");
  const steps = fc.array(fc.tuple(fc.noBias(kind), fc.nat(30)), { minLength: 60, maxLength: 60 });
  const property = fc.property(steps, async (steps) => {
    const { cluster, runs, open } = setUp();
    let isAlone = true;
    let app = await open(() => isAlone);
    for (const [kind, key] of steps) {
      if (kind === "many") await Promise.all(range(100 + 10 * key, 50).map(app.add));
      else if (kind === "restart") app = await app.stop().then(() => open(() => isAlone));
      else if (kind === "lost reply") {
        const lost = new RaftError("ERR_UNKNOWN_OUTCOME", "lost", { outcome: "unknown" });
        cluster.fault = (apply) => apply().then(() => Promise.reject(lost));
        await app.add(key).catch(() => {});
        cluster.fault = undefined;
      } else if (kind === "other writer") {
        isAlone = false;
        const other = await open(() => false);
        await other.add(key).finally(other.stop);
        await app.add(-1);
        isAlone = true;
      }
      expect(await app.add(key)).toBe(runs.indexOf(key) + 1);
    }
    await app.stop();
    expect(runs).toEqual([...new Set(runs)]);
  });
  await fc.assert(property, { numRuns: 10 });
});
