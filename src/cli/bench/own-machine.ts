import { RaftError } from "../../base/errors.ts";
import { seededRandom } from "../../base/random.ts";
import { headlineOf, messageOf, printed } from "../../base/thrown.ts";
import type { SupervisorOptions } from "../../options/supervisor-options.ts";
import type { CompletedCommand, Workload } from "../../testing/simulator/workload.ts";
import { UsageError } from "../usage.ts";
import { defineBench, type RunContext } from "./harness/bench.ts";
import { forEachIndex } from "./harness/clients.ts";
import { type Load, type LoadRun, runLoad, sampleOf } from "./harness/load.ts";
import type { ClosedLoop } from "./harness/loops.ts";
import {
  CLIENT_COUNT,
  combinations,
  DURABILITIES,
  integer,
  listOf,
  option,
  PEER_COUNT,
  TIMES,
} from "./harness/options.ts";
import { measure } from "./harness/rounds.ts";
import { isMachineError } from "./harness/tally.ts";
import { json, loadWorkload, moduleFile } from "./own-machine/modules.ts";

type Calls = "commands" | "queries";

const NAMES = {
  commands: { rate: "commits/s", call: "a command" },
  queries: { rate: "reads/s", call: "a query" },
} as const;
/** The number of commands in flight while the state is filled. */
const FILLING = 64;
/** A workload sees at least this many of its latest results. All of them would fill the memory. */
const REMEMBERED = 1_000;

/** The user's modules cannot be measured. The message says why. */
class Unmeasurable extends Error {}

export const ownMachine = defineBench({
  name: "machine",
  summary: "commands and queries a second of your own state machine; runs only with its module",
  options: {
    machine: option(moduleFile, "the module of the state machine"),
    commands: option(
      moduleFile,
      'a module that exports command(random, count), and perhaps query(random); default: the machine\'s "simulation"',
    ),
    machineOptions: option(json, "the argument of the machine's constructor, as JSON"),
    fill: option(integer(0), "number of commands that are applied before the queries", "10000", "1000"),
    peers: option(listOf(PEER_COUNT), "numbers of peers", "3"),
    outstanding: option(listOf(CLIENT_COUNT), "numbers of clients, each with one call", "1,64,1000", "1,64"),
    durability: DURABILITIES,
    ...TIMES,
  },
  async run(context, { machine, commands, machineOptions, fill, runs, seconds, warmUpSeconds, ...lists }) {
    if (machine === undefined) throw new UsageError("--machine is missing, which names the state machine's module");
    const workload = await loadWorkload(machine, commands);
    const kinds: Calls[] = workload.query === undefined ? ["commands"] : ["commands", "queries"];
    const { peers, durability, outstanding } = lists;
    try {
      for (const parameters of combinations({ calls: kinds, peers, durability, outstanding })) {
        const { calls, outstanding, ...options } = parameters;
        const cluster = { ...options, machine: { module: machine, options: machineOptions } };
        await measure(context, { parameters, runs }, async () => {
          const loop = { seconds, warmUpSeconds, outstanding };
          return sampleOf(await runWorkload(context, { cluster, workload, calls, fill }, loop), {}, NAMES[calls]);
        });
      }
    } catch (error) {
      if (error instanceof RaftError && error.code === "ERR_MACHINE_MODULE")
        throw new UsageError(`--machine: ${error.message}`);
      if (!(error instanceof Unmeasurable)) throw error;
      context.fail(error.message);
    }
  },
});

interface OwnLoad {
  readonly cluster: SupervisorOptions;
  readonly workload: Workload;
  readonly calls: Calls;
  /** The number of commands that precede the queries. */
  readonly fill: number;
}

/**
 * One run on a new cluster. Every run draws the same sequence of calls.
 * @throws Unmeasurable as soon as the workload throws or returns what cannot be sent, or if no call has succeeded.
 */
async function runWorkload(
  context: RunContext,
  { cluster, workload, calls, fill }: OwnLoad,
  loop: ClosedLoop,
): Promise<LoadRun> {
  const broken = new AbortController();
  const signal = AbortSignal.any([context.signal, broken.signal]);
  const random = seededRandom(1);
  let count = 0;
  const earlier: CompletedCommand[] = [];
  const remember = (completed: CompletedCommand) => {
    if (earlier.push(completed) === 2 * REMEMBERED) earlier.splice(0, REMEMBERED);
  };
  const giveUp = (message: string): never => {
    broken.abort(new Unmeasurable(message));
    throw broken.signal.reason;
  };
  const callOf = (name: string, make: () => unknown, send: (made: unknown) => Promise<unknown>) => async () => {
    let made: unknown;
    try {
      made = make();
    } catch (error) {
      giveUp(`${name} threw ${printed(error)}`);
    }
    if (made instanceof Promise) {
      made.catch(() => {});
      giveUp(`${name} returned a promise: it must be synchronous`);
    }
    try {
      await send(made);
    } catch (error) {
      if (!(error instanceof RaftError && error.code === "ERR_INVALID_COMMAND")) throw error;
      giveUp(`${name} returned what cannot be sent: ${messageOf(error)}`);
    }
  };
  const load: Load = {
    cluster,
    async prepare({ supervisor }) {
      const propose = callOf(
        "command(random, count)",
        () => workload.command(random, ++count, earlier),
        async (command) => remember({ command, result: (await supervisor.propose(command)).result }),
      );
      if (calls === "commands") return propose;
      await forEachIndex(fill, FILLING, async () => {
        signal.throwIfAborted();
        await propose().catch((error: unknown) => {
          if (!isMachineError(error)) giveUp(`the state cannot be filled: ${headlineOf(error)}`);
        });
      });
      return callOf(
        "query(random)",
        () => workload.query?.(random, earlier),
        (query) => supervisor.query(query),
      );
    },
  };
  const run = await runLoad({ ...context, signal }, load, loop).finally(() => broken.signal.throwIfAborted());
  if (run.done === 0) throw new Unmeasurable(`all ${calls} failed, the first with ${run.failure}`);
  return run;
}
