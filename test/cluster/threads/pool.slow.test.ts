import { Piscina } from "piscina";
import { expect, onTestFinished, test, vi } from "vitest";
import { startPool } from "../../../src/cluster/threads/pool.ts";
import { isSource } from "../../../src/home.ts";

test("the threads of a pool start from source", async () => {
  expect(isSource).toBe(true);
  const pool = startPool("tools/testing/linearizability/worker", 1);
  onTestFinished(() => pool.destroy());
  const limits = { maxSteps: 1_000 };
  expect(await pool.run({ name: "key-value", partitions: [[]], limits }, undefined)).toHaveLength(1);
});

test("a thread that runs out of memory after its task was aborted does not end the process", async () => {
  const run = vi.spyOn(Piscina.prototype, "run");
  onTestFinished(() => run.mockRestore());
  const pool = startPool("tools/testing/linearizability/worker", 1);
  onTestFinished(() => pool.destroy());
  await expect(pool.run({}, AbortSignal.abort())).rejects.toThrow("aborted");
  const fail = (code: string) => () =>
    (run.mock.contexts[0] as Piscina).emit("error", Object.assign(new Error(code), { code }));
  expect(fail("ERR_WORKER_OUT_OF_MEMORY")).not.toThrow();
  expect(fail("OTHER")).toThrow("OTHER");
});
