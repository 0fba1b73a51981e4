import { fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { expect, inject, onTestFinished, test, vi } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { inspectArchive } from "../../../src/cluster/archive/inspect-archive.ts";
import { builtUrl } from "../../built/compiled.ts";
import { isSoak } from "../../built/seed.ts";
import type { Report } from "../../fixtures/confirming-app.ts";
import { newDirectory } from "./fixtures/clusters.ts";
import { hasMinio, startMinio } from "./fixtures/minio.ts";

/** The directory of each run, and what it is doing when it is killed. Each new directory is empty. CI has the first five. */
const RUNS = [
  ["new", "writing"],
  ["same", "writing"],
  ["new", "restoring"],
  ["same", "writing"],
  ["new", "writing"],
  ["same", "writing"],
  ["new", "restoring"],
  ["new", "restoring"],
  ["new", "writing"],
] as const;

test.skipIf(!hasMinio)("nothing that archived() has confirmed is lost by kills", { timeout: 600_000 }, async () => {
  await using minio = await startMinio();
  for (const [name, value] of Object.entries(minio.env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const random = seededRandom(inject("seed"));
  // Bases and retention are part of what the kills interrupt.
  const archive = { url: `${minio.url}/kills`, restore: true, everyMs: 50, retainMs: 2_000 };
  const program = new URL("test/fixtures/confirming-app.js", builtUrl());
  const confirmed: number[] = [];
  let directory = "";
  /** How long the last complete restore and start have taken. */
  let restoreMs = 500;

  for (const [run, [place, doing]] of (isSoak() ? RUNS : RUNS.slice(0, 5)).entries()) {
    if (place === "new") directory = newDirectory();
    const child = fork(program, [JSON.stringify({ directory, archive }), `${run * 1e6}`], { execArgv: [] });
    onTestFinished(() => void child.kill("SIGKILL"));
    const closed = once(child, "close");
    const before = [...confirmed];
    const reports: Report[] = [];
    let restoringAt: number | undefined;
    const isDue = new Promise<void>((resolve) =>
      child.on("message", (report: Report) => {
        reports.push(report);
        if ("restoring" in report) restoringAt ??= performance.now();
        if ("found" in report && restoringAt !== undefined) restoreMs = performance.now() - restoringAt;
        if ("confirmed" in report) confirmed.push(report.confirmed);
        if ((doing === "writing" ? "confirmed" : "restoring") in report) resolve();
      }),
    );
    await Promise.race([isDue, closed]);
    await delay(random() * (doing === "writing" ? 1_500 : restoreMs * 0.7));
    child.kill("SIGKILL");
    expect(await closed, `run ${run}`).toEqual([null, "SIGKILL"]);
    expect(reports.filter((report) => "problem" in report)).toEqual([]);
    for (const report of reports) {
      if (!("found" in report)) continue;
      const found = new Set(report.found);
      expect(found.size).toBe(report.found.length);
      expect(before.filter((number) => !found.has(number))).toEqual([]);
    }
  }
  expect(await inspectArchive(archive.url)).toMatchObject({ problems: [], ranges: [{ to: undefined }] });
});
