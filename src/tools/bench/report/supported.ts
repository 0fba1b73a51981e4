import type { BenchResult, Figure } from "../harness/document.ts";
import { partIn, samplesNeededFor } from "../harness/percentiles.ts";

const NOTE =
  "Percentiles with too few samples are left out. In each run, p50 needs 2, p90 needs 10, p99 needs 100, and so on.";

/** The result without the percentiles that its samples cannot support, and with a note if there are any. */
export function supportedPart(result: BenchResult): BenchResult {
  const { figures, distribution, notes = [] } = result;
  const isSupported = ([name, { samples, runs }]: [string, Figure]) => {
    const part = partIn(name);
    const count = samples ?? (distribution && distribution.count / runs.length);
    return part === undefined || count === undefined || count >= samplesNeededFor(part);
  };
  const all = Object.entries(figures);
  if (all.every(isSupported)) return result;
  return { ...result, figures: Object.fromEntries(all.filter(isSupported)), notes: [...notes, NOTE] };
}

/** Whether no figure was measured more than once, so that none is a median of runs, or has a spread. */
export function isSingleRun(results: readonly BenchResult[]): boolean {
  return results.every(({ figures }) => Object.values(figures).every(({ runs }) => runs.length < 2));
}

export const SINGLE_RUN = "Each figure is from a single run, and another run may differ widely.";
