import type { BenchResult } from "../harness/document.ts";

/**
 * What distinguishes a result from the others: its series and its parameters, as far as they differ among `results`.
 * @param known what a chart shows elsewhere: parameters by their names, and "series".
 */
export function distinctionsAmong(
  results: readonly BenchResult[],
  known: readonly string[] = [],
): (result: BenchResult) => string[] {
  const differs = (read: (result: BenchResult) => unknown) => new Set(results.map(read)).size > 1;
  const names = new Set(results.flatMap(({ parameters }) => Object.keys(parameters)));
  const differing = [...names].filter((name) => !known.includes(name) && differs(({ parameters }) => parameters[name]));
  const hasSeries = !known.includes("series") && differs(({ series }) => series);
  return ({ series, parameters }) => [
    ...(hasSeries ? [series] : []),
    ...differing.flatMap((name) => (name in parameters ? `${name} ${parameters[name]}` : [])),
  ];
}
