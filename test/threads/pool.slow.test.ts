import { expect, onTestFinished, test } from "vitest";
import { isSource } from "../../src/home.ts";
import { startPool } from "../../src/threads/pool.ts";

test("the threads of a pool start from source", async () => {
  expect(isSource).toBe(true);
  const pool = startPool("testing/linearizability/worker", 1);
  onTestFinished(() => pool.destroy());
  const limits = { maxSteps: 1_000 };
  expect(await pool.run({ name: "key-value", partitions: [[]], limits }, undefined)).toHaveLength(1);
});
