import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import type { Bench } from "../../../src/tools/bench/harness/bench.ts";
import { runBenches } from "../../../src/tools/bench/harness/run.ts";

/** A generous limit, since the machine may be busy and these tests do not measure time. */
export const LONG_MS = 120_000;
export const { signal } = new AbortController();

export function folder(): string {
  const path = mkdtempSync(join(tmpdir(), "flotilla-bench-test-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

export function run(benches: readonly Bench[], flags: Readonly<Record<string, string>>, ended: AbortSignal = signal) {
  const printed: string[] = [];
  const directory = folder();
  const plan = { benches, quick: true, flags, directory, signal: ended, progress: () => {} };
  return runBenches({ ...plan, print: (text) => void printed.push(text) }).then((done) => {
    // All files were removed.
    expect(readdirSync(directory)).toEqual([]);
    return { ...done, printed: printed.join("") };
  });
}
