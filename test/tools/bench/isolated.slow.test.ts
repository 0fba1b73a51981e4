import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { ProgressContext } from "../../../src/tools/bench/harness/bench.ts";
import { isolated } from "../../../src/tools/bench/harness/isolated.ts";
import { type PutLoad, runPuts, WAYS } from "../../../src/tools/bench/throughput/put-load.ts";

const LOAD: PutLoad = { peers: 1, bytes: 16, outstanding: 2, durability: "process" };
const BRIEFLY = { warmUp: 0.05, seconds: 0.05 };

function context(signal = new AbortController().signal): ProgressContext {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-load-test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return { folder, signal, progress() {} };
}

function run(where: ProgressContext, load: PutLoad, times: typeof BRIEFLY) {
  return isolated(where, "throughput/put-load", runPuts, load, times);
}

test("a load runs in a process of its own, which reports its clients' CPU time", async () => {
  const { figures, latencies, failure } = await run(context(), LOAD, BRIEFLY);
  expect(failure).toBeUndefined();
  expect(latencies?.count).toBeGreaterThan(0);
  expect(latencies?.quantile(0.5)).toBeGreaterThan(0);
  expect(figures["commits/s"]).toBeGreaterThan(0);
  expect(figures["generator %"]).toBeGreaterThan(0);
  if (process.platform !== "linux") return;
  expect(figures["app's thread %"]).toBeGreaterThan(0);
  expect(figures["app's thread %"]).toBeLessThan(100);
  expect(figures["app's thread busy %"]).toBeGreaterThan(0);
});

test.each(WAYS)("the commands of a load can be sent by: %s", async (by) => {
  const { figures, failure } = await run(context(), { ...LOAD, by }, BRIEFLY);
  expect(failure).toBeUndefined();
  expect(figures["commits/s"]).toBeGreaterThan(0);
});

test("a run that fails says why, and the next one still runs", async () => {
  const gone = { ...context(), folder: "/nowhere" };
  await expect(run(gone, LOAD, BRIEFLY)).rejects.toThrow(/ENOENT.*\/nowhere/);
  expect((await run(context(), LOAD, BRIEFLY)).latencies?.count).toBeGreaterThan(0);
});

test("a run can be ended early, and leaves no files", async () => {
  const controller = new AbortController();
  const where = context(controller.signal);
  const running = run(where, LOAD, { warmUp: 3_600, seconds: 1 });
  const settled = running.catch(() => {});
  await vi.waitFor(() => expect(readdirSync(where.folder)).not.toEqual([]), { timeout: 60_000 });
  controller.abort(new Error("enough"));
  await settled;
  await expect(running).rejects.toThrow("enough");
  expect(readdirSync(where.folder)).toEqual([]);
});
