import { expect, test } from "vitest";
import { type Operation, OperationQueue } from "../../../src/actors/supervision/operation.ts";
import { RunningOperations } from "../../../src/actors/supervision/running-operations.ts";

const hang = (operation: Operation) => operation.wait(new Promise<void>(() => {}));

test("a stop ends the operations that are running, those that are queued, and those that begin later", async () => {
  const operations = new RunningOperations(Number.POSITIVE_INFINITY);
  const queue = new OperationQueue();
  const enqueue = (operation: Operation) => queue.run(operation, () => hang(operation));
  const earlier = [hang, enqueue, enqueue].map((procedure) => operations.run("waiting", {}, procedure));
  expect(operations.stopped).toBeUndefined();
  operations.stop();
  const results = await Promise.allSettled([...earlier, operations.run("waiting", {}, hang)]);
  expect(operations.stopped).toMatchObject({ code: "ERR_STOPPED", outcome: "unknown" });
  expect(results).toEqual(Array(4).fill({ status: "rejected", reason: operations.stopped }));
});
