import { defineBench } from "./harness/bench.ts";
import { ratio } from "./harness/figures.ts";
import { isolated } from "./harness/isolated.ts";
import {
  CLIENT_COUNT,
  combinations,
  DURABILITIES,
  listOf,
  option,
  PEER_COUNT,
  someOf,
  TIMES,
  VALUE_SIZE,
} from "./harness/options.ts";
import { compare, measure } from "./harness/rounds.ts";
import { ROUTINGS, routedSeries } from "./harness/routing.ts";
import { type PutLoad, runPuts, WAYS } from "./throughput/put-load.ts";

type Load = Required<PutLoad>;
type Lists = { readonly [Axis in keyof Load]: readonly Load[Axis][] };

/** The values of the parameters that are not varied. */
const BASE: Lists = { by: ["supervisor"], durability: ["disk"], peers: [3], bytes: [256], outstanding: [1_000] };

export const throughput = defineBench({
  name: "throughput",
  summary: "commands a second in a closed loop, over outstanding commands, sizes, peers, durabilities and clients",
  options: {
    peers: option(listOf(PEER_COUNT), "numbers of peers", "1,3,5,7", "1,3"),
    outstanding: option(
      listOf(CLIENT_COUNT),
      "numbers of clients, each with one command",
      "1,64,1000,4000",
      "1,64,1000",
    ),
    bytes: option(listOf(VALUE_SIZE), "sizes of the values", "16,256,4096,65536", "256"),
    durability: { ...DURABILITIES, default: "disk,process", quick: "disk,process" },
    by: option(someOf(WAYS), "how commands are sent: supervisor, session, kv", WAYS.join(), "supervisor"),
    routing: ROUTINGS,
    ...TIMES,
  },
  async run(context, { runs, seconds, warmUp, routing: routings, ...lists }, specified) {
    for (const load of loads(lists, specified)) {
      const { by, peers, bytes, outstanding, durability } = load;
      const series = by === "supervisor" ? "flotilla" : `flotilla, by ${by}`;
      const parameters = { peers, bytes, outstanding, durability };
      const contestants = routings.map((routing) => ({
        series: routedSeries(series, routing),
        run: () => isolated({ ...context, routing }, "throughput/put-load", runPuts, load, { seconds, warmUp }),
      }));
      const [only, ...others] = contestants;
      if (only !== undefined && others.length === 0) {
        await measure(context, { series: only.series, parameters, runs }, only.run);
        continue;
      }
      await compare(context, { parameters, runs }, contestants, (own, first) => ({
        "of the first's rate": ratio("commits/s", own, first),
      }));
    }
  },
});

/**
 * The loads to run. Without options each parameter is varied alone, while the others have their value in `BASE`: all
 * combinations would take hours. With options, all combinations of the specified lists run, each with every number of
 * outstanding commands.
 */
export function loads(lists: Lists, specified: ReadonlySet<string>): Load[] {
  const varying = (axes: readonly (keyof Load)[]) =>
    combinations<Load>({ ...BASE, ...Object.fromEntries(axes.map((axis) => [axis, lists[axis]])) });
  const chosen = (Object.keys(BASE) as (keyof Load)[]).filter((axis) => specified.has(axis));
  if (chosen.length > 0) return varying([...chosen, "outstanding"]);
  const all = ([["durability", "outstanding"], ["bytes"], ["peers"], ["by"]] as const).flatMap(varying);
  return [...new Map(all.map((load) => [JSON.stringify(load), load])).values()];
}
