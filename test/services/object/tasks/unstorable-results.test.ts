import { expect, test, vi } from "vitest";
import { enqueue, objectOf, PermanentError } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { HOUR_MS, PATIENT, QUIET } from "../work/common.ts";

class Order {
  status = "new";
  pay(declinedId = "a"): string {
    const onFailure = [objectOf(Order, declinedId), "declined"] as const;
    return enqueue("charge", 1, { group: "g", onSuccess: [this as Order, "paid"], onFailure });
  }
  paid(): void {
    this.status = "paid";
  }
  declined(): void {
    this.status = "declined";
  }
}

const KEPT = { state: "failed", error: expect.stringContaining("has succeeded, but its result cannot be stored") };

test.each([
  ["an instance of an unlisted class", new (class Payment {})()],
  ["a function", { refund() {} }],
  ["a large text", "x".repeat(300_000)],
])("after %s, the task is kept, no callback runs, and its group continues", async (_name, result) => {
  await using app = await openInMemory({ Order }, QUIET);
  const handler = vi.fn(() => result);
  await app.work("charge", handler);
  for (const _ of [1, 2]) await app.Order.get("a").pay();
  await app.clock.advance(HOUR_MS);
  expect(await all(app.listTasks())).toMatchObject([KEPT, KEPT]);
  expect([handler.mock.calls.length, await app.Order.fields("a")]).toEqual([2, { status: "new" }]);
});

test("a retry may lead to onSuccess, but never to onFailure", async () => {
  await using app = await openInMemory({ Order }, QUIET);
  const handler = vi.fn<() => unknown>(() => "id");
  handler.mockReturnValueOnce(Symbol()).mockRejectedValueOnce(new PermanentError("charged already"));
  await app.work("charge", handler);
  const key = await app.Order.get("a").pay();
  for (const status of ["new", "new", "paid"]) {
    await app.clock.advance(HOUR_MS);
    expect(await app.Order.fields("a")).toEqual({ status });
    expect(await app.retryTask("charge", key)).toBe(status === "new");
  }
});

test("nothing remains of a cancelled one whose callbacks have different objects", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Order });
  await app.work("charge", () => Symbol());
  const key = await app.Order.get("a").pay("b");
  await expect.poll(() => all(app.listTasks()), PATIENT).toMatchObject([KEPT]);
  await app.cancelTask("charge", key);
  const keys = Array.from(cluster.store.state.entries({ prefix: "" }), ([stored]) => stored);
  expect(keys.filter((stored) => stored.endsWith(`\0${key}`))).toEqual([]);
});
