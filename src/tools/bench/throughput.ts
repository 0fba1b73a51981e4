import type { Routing } from "../../cluster/options/settings.ts";
import { defineBench } from "./harness/bench.ts";
import { CONDITION_FLAGS, CONDITION_OPTIONS, type Conditions, conditionsOf, rowUnder } from "./harness/conditions.ts";
import { ratio } from "./harness/figures.ts";
import { isolated } from "./harness/isolated.ts";
import {
  CLIENT_COUNT,
  combinations,
  DURABILITIES,
  listOf,
  option,
  PEER_COUNTS,
  someOf,
  TIMES,
  VALUE_SIZE,
} from "./harness/options.ts";
import { compare, sweep } from "./harness/rounds.ts";
import { ROUTINGS, routedSeries, routingsOf } from "./harness/routing.ts";
import { type PutLoad, runPuts, WAYS } from "./throughput/put-load.ts";

type Load = Required<Omit<PutLoad, keyof Conditions>>;
type Lists = { readonly [Axis in keyof Load]: readonly Load[Axis][] };

/** The values of the parameters that are not varied. */
const BASE: Lists = { by: ["supervisor"], durability: ["disk"], peers: [3], bytes: [256], outstanding: [1_000] };

export const throughput = defineBench({
  name: "throughput",
  summary: "commands a second in a closed loop, over outstanding commands, sizes, peers, durabilities and clients",
  options: {
    peers: { ...PEER_COUNTS, default: "1,3,5,7", quick: "1,3" },
    outstanding: option(
      listOf(CLIENT_COUNT),
      "numbers of clients, each with one command",
      "1,64,1000,4000",
      "1,64,1000",
    ),
    bytes: option(listOf(VALUE_SIZE), "sizes of the values", "16,256,4096,65536", "256"),
    durability: { ...DURABILITIES, default: "disk,process", quick: "disk,process" },
    by: option(someOf(WAYS), "how commands are sent: supervisor, session, kv", WAYS.join(), "supervisor"),
    ...CONDITION_OPTIONS,
    routing: ROUTINGS,
    ...TIMES,
  },
  async run(context, { runs, seconds, warmUp, routing: listed, ...lists }, specified) {
    const routings = routingsOf(listed, specified);
    const rows = combinations({ load: loads(lists, specified), conditions: conditionsOf(lists, specified) }).map(rowOf);
    const once = (load: PutLoad, routing: Routing) =>
      isolated({ ...context, routing }, "throughput/put-load", runPuts, load, { seconds, warmUp });
    const [only, ...others] = routings;
    if (only !== undefined && others.length === 0) {
      const routed = rows.map((row) => ({ ...row, series: routedSeries(row.series, only) }));
      return sweep(context, routed, runs, ({ load }) => once(load, only));
    }
    for (const { series, load, ...row } of rows) {
      const contestants = routings.map((routing) => ({
        series: routedSeries(series, routing),
        run: () => once(load, routing),
      }));
      await compare(context, { ...row, runs }, contestants, (own, first) => ({
        "of the first's rate": ratio("commits/s", own, first),
      }));
    }
  },
});

function rowOf({ load, conditions }: { readonly load: Load; readonly conditions: Conditions }) {
  const { by, peers, bytes, outstanding, durability } = load;
  return rowUnder(conditions, {
    series: by === "supervisor" ? "flotilla" : `flotilla, by ${by}`,
    parameters: { peers, bytes, outstanding, durability },
    load: { ...load, ...conditions },
  });
}

/**
 * The loads to run. Without options each parameter is varied alone, while the others have their value in `BASE`: all
 * combinations would take hours. With options or faults, all combinations of the specified lists run, each with every number of
 * outstanding commands.
 */
export function loads(lists: Lists, specified: ReadonlySet<string>): Load[] {
  const varying = (axes: readonly (keyof Load)[]) =>
    combinations<Load>({ ...BASE, ...Object.fromEntries(axes.map((axis) => [axis, lists[axis]])) });
  const chosen = (Object.keys(BASE) as (keyof Load)[]).filter((axis) => specified.has(axis));
  const hasFaults = CONDITION_FLAGS.some((flag) => specified.has(flag));
  if (chosen.length > 0 || hasFaults) return varying([...chosen, "outstanding"]);
  const all = ([["durability", "outstanding"], ["bytes"], ["peers"], ["by"]] as const).flatMap(varying);
  return [...new Map(all.map((load) => [JSON.stringify(load), load])).values()];
}
