import type { Routing } from "../../../cluster/options/settings.ts";
import { parseFlag } from "../../text/parsers.ts";
import { UsageError } from "../../text/usage-error.ts";
import type { Bench, BenchContext } from "./bench.ts";
import { LINK_FLAGS } from "./conditions.ts";
import { option, someOf, textOf } from "./options.ts";

export const ROUTINGS = option(someOf(["direct", "supervisor"]), "routing: direct, supervisor or both", "direct");

/**
 * The routings to measure. A link with a fault leads through the supervisor's thread, so with `--drop` or `--delay-ms`
 * the rows without a fault take that route too. Otherwise they would differ from the others in two ways.
 * @param listed the value of `--routing`.
 * @throws UsageError if the command line asks for the direct route together with such a flag.
 */
export function routingsOf(listed: readonly Routing[], specified: ReadonlySet<string>): readonly Routing[] {
  const flag = LINK_FLAGS.find((one) => specified.has(one));
  if (flag === undefined) return listed;
  if (!specified.has("routing") || !listed.includes("direct")) return ["supervisor"];
  const reason = `with --${flag} every row takes the supervisor's route: leave out --routing`;
  throw new UsageError(`--routing: ${reason}, got "${listed.join()}"`);
}

/** The name of a series. Only the routing that is not the default is named. */
export function routedSeries(series: string, routing: Routing): string {
  return routing === "direct" ? series : `${series}, routed`;
}

/** Gives a benchmark the option `--routing`, and runs it once for each value. */
export function withRouting(bench: Bench): Bench {
  const options = { ...bench.options, routing: { ...ROUTINGS, virtual: false as const } };
  return {
    ...bench,
    options,
    prepare(flags, quick) {
      const listed = parseFlag("routing", textOf("routing", options.routing, flags, quick), ROUTINGS.parse);
      // A simulated cluster has only one route.
      if ("virtual" in flags) return bench.prepare(flags, quick);
      // The other flags are for other benchmarks of the same command.
      const routings = routingsOf(listed, new Set(Object.keys(flags).filter((flag) => flag in options)));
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
