import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { awaitBuild, buildOnRequest } from "./on-demand.ts";

/** Larger than the identifier of any process. */
const ENDED = 2 ** 31 - 1;

function deferredBuild(make: () => Promise<void>) {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-on-demand-"));
  vi.useFakeTimers();
  const stop = buildOnRequest(folder, make);
  onTestFinished(() => {
    stop();
    vi.useRealTimers();
    rmSync(folder, { recursive: true });
  });
  // This thread is also the maker, so it must not block: it names a maker that has ended.
  return () => awaitBuild({ folder, pid: ENDED });
}

test("a build is made only on request, and once for all who ask", async () => {
  const make = vi.fn(async () => {});
  const ask = deferredBuild(make);
  await vi.advanceTimersByTimeAsync(1000);
  expect(make).not.toHaveBeenCalled();
  expect(ask).toThrow("ESRCH");
  expect(ask).toThrow("ESRCH");
  await vi.advanceTimersByTimeAsync(1000);
  expect(ask).not.toThrow();
  expect(make).toHaveBeenCalledOnce();
});

test("those who ask get the error of a failed build", async () => {
  const ask = deferredBuild(() => Promise.reject(new Error("no such module")));
  expect(ask).toThrow("ESRCH");
  await vi.advanceTimersByTimeAsync(1000);
  expect(ask).toThrow(/build has failed: Error: no such module/);
});
