import { startSpan } from "../src/tools/bench/harness/meter.ts";
import { COUNT_OR_ZERO, combinations, listOf, option, RUNS } from "../src/tools/bench/harness/options.ts";
import { sweep } from "../src/tools/bench/harness/rounds.ts";
import { number } from "../src/tools/text/parsers.ts";
import { generateHistory, type Workload } from "../test/tools/testing/history-workload.ts";
import { importBuilt } from "./helpers/measured.mjs";
import { runScript } from "./helpers/script.ts";

const { checkLinearizable } = await importBuilt<typeof import("../src/tools/testing/linearizability/check.ts")>(
  "tools/testing/linearizability/check",
);
const { keyValueModel } = await importBuilt<typeof import("../src/tools/testing/linearizability/key-value.ts")>(
  "tools/testing/linearizability/key-value",
);

const WORKLOADS: readonly (Omit<Workload, "seed"> & { readonly title: string })[] = [
  { title: "20 clients, 50 keys, 3 % unknown", operations: 50_000, keys: 50, clients: 20, unknown: 0.03 },
  { title: "the same without unknown outcomes", operations: 50_000, keys: 50, clients: 20, unknown: 0 },
  {
    title: "20 clients, 50 keys, 3 % unknown, versions",
    versions: true,
    operations: 50_000,
    keys: 50,
    clients: 20,
    unknown: 0.03,
  },
  { title: "20 clients, 5 keys, 3 % unknown", operations: 20_000, keys: 5, clients: 20, unknown: 0.03 },
  { title: "5 clients, 1 key, 1 % unknown", operations: 10_000, keys: 1, clients: 5, unknown: 0.01 },
];
const TIMEOUT_MS = 60_000;
const NOTE = "Each run has its own seed. A verdict is listed under incidents if it is not the expected one.";

await runScript({
  name: "checker",
  summary: "how long checkLinearizable takes for histories of a map, without and with one stale read",
  options: {
    scale: option(number(0.02, 100), "multiplies the lengths of the histories", "1", "0.02"),
    threads: option(listOf(COUNT_OR_ZERO), "numbers of threads that check", "0,2", "0"),
    runs: { ...RUNS, default: "3" },
  },
  async run(context, { scale, threads, runs }) {
    const rows = WORKLOADS.flatMap(({ title, ...workload }) =>
      combinations({ threads, staleReads: [0, 1] }).map((setting) => {
        const parameters = { operations: Math.round(workload.operations * scale), ...setting };
        return { series: title, parameters, notes: [NOTE], workload };
      }),
    );
    await sweep(context, rows, runs, async ({ workload, parameters: { operations, threads, staleReads } }, seed) => {
      const history = generateHistory({ ...workload, operations, seed });
      if (staleReads > 0) makeStale(history);
      const endSpan = startSpan();
      const { verdict, steps } = await checkLinearizable(history, keyValueModel, { threads, timeoutMs: TIMEOUT_MS });
      const { seconds } = endSpan();
      const expected = staleReads > 0 ? "illegal" : "ok";
      const incidents =
        verdict === expected ? [] : [{ kind: verdict, count: 1, detail: `the verdict of seed ${seed}` }];
      return { figures: { seconds, steps }, incidents };
    });
  },
});

/** Makes a read in the second half of the history return the result of a much earlier read of the same key. */
function makeStale(history: ReturnType<typeof generateHistory>): void {
  const half = Math.floor(history.length / 2);
  for (let at = half; at < history.length; at++) {
    const operation = history[at];
    if (operation?.input.op !== "get" || operation.outcome !== "ok") continue;
    const { key } = operation.input;
    const old = history.find(
      (read) => read.input.op === "get" && read.input.key === key && read.outcome === "ok" && read.output !== null,
    );
    if (old === undefined || old.output === operation.output) continue;
    history[at] = { ...operation, output: old.output };
    return;
  }
  throw new Error("no read was found that could be made stale");
}
