import { expect, test } from "vitest";
import { MemoryCluster } from "../memory-cluster.ts";

class Counter {
  count = 0;
  add(): number {
    return ++this.count;
  }
}

test("idempotencyKey: null means no key", async () => {
  await using app = await new MemoryCluster().openMany({ Counter });
  const options = { idempotencyKey: null };
  for (const _ of [1, 2]) {
    const counter = app.Counter.get("a", options);
    expect([await counter.add(), await counter.add()]).toEqual([1, 2]);
    expect(await app.Counter.delete("a", options)).toBe(true);
    await app.pauseQueue("mail", options);
    expect(await app.enqueue("mail", 1, options)).not.toBe(await app.enqueue("mail", 1, options));
    expect(await app.cancelTasks({ queue: "mail" }, options)).toBe(2);
  }
});
