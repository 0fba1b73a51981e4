import { expect, test, vi } from "vitest";
import { RaftError } from "../../../../src/index.ts";
import { InstanceRunner } from "../../../../src/services/object/runner/instance-runner.ts";
import { RunnerLost } from "../../../../src/services/object/runner/runner.ts";
import { Account } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// The runner fails as one in another thread does, at a chosen request.

const EXITED = new RaftError("ERR_MACHINE_THREW", "the thread has exited");

const runnerOf = ({ runners }: MemoryCluster) => runners[0] as InstanceRunner;

function lose(culprit: RunnerLost["culprit"]): () => never {
  return () => {
    throw new RunnerLost(culprit, EXITED);
  };
}

test("a call runs again if the thread dies while its object is loaded", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Account });
  const update = vi.spyOn(runnerOf(cluster), "update").mockImplementationOnce(lose("unknown"));
  expect(await app.Account.get("a").add(1)).toBe(1);
  expect(update.mock.results[0]?.type).toBe("throw");
});

test("a call is not blamed, however often another request has killed the thread", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Account });
  const run = vi.spyOn(runnerOf(cluster), "run");
  for (let count = 0; count < 5; count++) run.mockImplementationOnce(lose("other"));
  expect(await app.Account.get("a").add(1)).toBe(1);
});

test("if the thread cannot be started again, the calls fail with that error and have no effect", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Account });
  vi.spyOn(runnerOf(cluster), "run").mockImplementationOnce(() => {
    throw new RaftError("ERR_MACHINE_MODULE", "the module cannot be loaded");
  });
  await expect(app.Account.get("a").add(1)).rejects.toMatchObject({
    code: "ERR_MACHINE_MODULE",
    outcome: "not-applied",
  });
  expect(await app.Account.get("a").add(1)).toBe(1);
});

test("a read that kills the thread during a commit fails alone", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Account }, { isAlone: true });
  const { held, release } = cluster.holdNext();
  const write = app.Account.get("a").add(1);
  await held;
  vi.spyOn(runnerOf(cluster), "peek").mockImplementationOnce(() => {
    release();
    return lose(0)();
  });
  expect(await Promise.allSettled([write, app.Account.get("b").name(), app.Account.get("a").total()])).toMatchObject([
    { value: 1 },
    { reason: { message: expect.stringContaining("name(): the thread has exited") } },
    { value: 1 },
  ]);
});

test("local reads of which one kills the thread run one at a time, and only that one fails", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Account });
  await app.Account.get("a").add(1);
  const { held, release } = cluster.holdNext();
  const write = app.Account.get("b", { timeoutMs: 60_000 }).add(1);
  await held;
  const { peek } = InstanceRunner.prototype;
  vi.spyOn(runnerOf(cluster), "peek").mockImplementation(function (this: InstanceRunner, calls, visibility) {
    if (calls.some(({ method }) => method === "name")) lose(calls.length === 1 ? 0 : "unknown")();
    return peek.call(this, calls, visibility);
  });
  const local = app.Account.get("a", { consistency: "local", timeoutMs: 60_000 });
  const outcomes = await Promise.allSettled([local.total(), local.name()]);
  release();
  await write;
  expect(outcomes).toMatchObject([{ value: 1 }, { reason: { code: "ERR_MACHINE_THREW" } }]);
});
