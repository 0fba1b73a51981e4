import type { Routing } from "../../../cluster/options/settings.ts";
import { parseFlag } from "../../text/parsers.ts";
import type { Bench, BenchContext } from "./bench.ts";
import { option, someOf } from "./options.ts";

export const ROUTINGS = option(someOf(["direct", "supervisor"]), "routing: direct, supervisor or both", "direct");

/** The name of a series. Only the routing that is not the default is named. */
export function routedSeries(series: string, routing: Routing): string {
  return routing === "direct" ? series : `${series}, routed`;
}

/** Gives a benchmark the option `--routing`, and runs it once for each value. */
export function withRouting(bench: Bench): Bench {
  return {
    ...bench,
    options: { ...bench.options, routing: ROUTINGS },
    prepare(flags, quick) {
      const routings = parseFlag("routing", flags["routing"] ?? ROUTINGS.default, ROUTINGS.parse);
      const run = bench.prepare(flags, quick);
      return async (context) => {
        for (const routing of routings) await run(routedContext(context, routing));
      };
    },
  };
}

function routedContext(context: BenchContext, routing: Routing): BenchContext {
  return {
    ...context,
    routing,
    report({ series = "flotilla", ...row }, samples) {
      context.report({ ...row, series: routedSeries(series, routing) }, samples);
    },
  };
}
