import { expect, onTestFinished, test, vi } from "vitest";
import { NODE_CLOCK } from "../../../../src/base/time/clock.ts";
import { emit } from "../../../../src/index.ts";
import { SWEEP_HISTORY } from "../../../../src/services/object/store/history/format.ts";
import { historyStatus } from "../../../../src/services/object/store/history/sweep.ts";
import { StoredObject } from "../../../../src/services/object/store/stored-object.ts";
import { MemoryCluster } from "../memory-cluster.ts";

class Stock {
  static history = true;
  items = new Map<string, { count: number }>();

  fill(size: number): void {
    for (let at = 0; at < size; at++) this.items.set(`item ${at}`, { count: 0 });
    emit("filled");
  }
  receive(item: string): void {
    (this.items.get(item) as { count: number }).count++;
  }
}

test("the entry for one key of a large Map is made without reading the others", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Stock });
  const stock = app.Stock.get("main");
  await stock.fill(5_000);
  await stock.receive("item 1");
  const [logBytes, scan] = [cluster.logBytes, vi.spyOn(StoredObject.prototype, "entriesOf")];
  onTestFinished(() => scan.mockRestore());
  await stock.receive("item 2");
  expect(scan).not.toHaveBeenCalled();
  expect(cluster.logBytes - logBytes).toBeLessThan(400);
});

test("erasures in a row share a scan of the events", async () => {
  // No timer fires during the erasures, however long they take.
  const { after } = NODE_CLOCK;
  let erasing: Promise<void> | undefined;
  const timers = vi.spyOn(NODE_CLOCK, "after");
  timers.mockImplementation((ms, task) => after(ms, () => void Promise.resolve(erasing).then(task)));
  onTestFinished(() => timers.mockRestore());
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Stock });
  const ids = Array.from({ length: 100 }, (_, at) => `${at}`);
  await Promise.all(ids.map((id) => app.Stock.get(id).fill(1)));
  const propose = vi.spyOn(cluster.store, "propose");
  erasing = (async () => {
    for (const id of ids) await app.Stock.erase(id);
  })();
  await erasing;
  await expect.poll(() => historyStatus(cluster.store.state).finished).toBe(ids.length);
  const sweeps = propose.mock.calls.filter(([command]) => (command as unknown[])[0] === SWEEP_HISTORY);
  expect(sweeps.length).toBeLessThanOrEqual(4);
});
