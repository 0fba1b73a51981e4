import { isObject } from "../../../base/is-object.ts";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { type ParsedOptions, parseOptions } from "../../../cluster/options/supervisor-options.ts";
import { refuseUnsetDirectory } from "../../../cluster/options/unset-directory.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";
import { DEFAULT_LIMITS } from "../../../raft/options.ts";
import { checkCompareResults, traceFor } from "../compare-results-option.ts";
import type { SimulatedClusterOptions } from "../simulated-cluster.ts";
import type { Plan } from "../simulator/plan.ts";
import { loadChoice, parseMachine } from "./machine.ts";

/** The options that need threads or files, each with the value that needs neither. */
const NEED_THREADS = {
  directory: undefined,
  directories: undefined,
  archive: undefined,
  record: undefined,
  attach: false,
  repair: false,
  scrub: false,
  verify: false,
  stuckMs: 0,
  durability: "process",
};

/** The options of a simulated cluster, validated and with all defaults. */
export interface ClusterSettings extends ParsedOptions {
  /** Creates the machine with which the cluster starts. */
  readonly createMachine: () => AnyStateMachine;
  readonly compareResults: boolean;
}

/** Validates the options, and loads the machine. @throws RaftError `ERR_INVALID_OPTION`, `ERR_MACHINE_MODULE` */
export async function settingsOf(given: SimulatedClusterOptions): Promise<ClusterSettings> {
  if (!isObject(given) || Array.isArray(given)) throw invalidOption("", "an object with options", given);
  refuseUnsetDirectory(given, "the option to be left out, since a simulated cluster has no files");
  for (const [name, harmless] of Object.entries(NEED_THREADS)) {
    const value: unknown = Reflect.get(given, name);
    if (value === undefined || value === harmless) continue;
    const other = name.startsWith("director") || name === "archive" || name === "attach";
    const advice = other ? "use Supervisor.start, or spawnCluster in a temporary directory" : "use spawnCluster";
    throw invalidOption(name, `no value, since a simulated cluster has neither threads nor files (${advice})`, value);
  }
  const { compareResults = true, ...options } = given;
  checkCompareResults(compareResults, options);
  const { machine, seed = seedOfEnvironment(), restart = false, quiesce = false, trace = "applied" } = options;
  const { Class, ...spec } = parseMachine(machine);
  const parsed = parseOptions({ ...options, repair: false, machine: undefined, seed, restart, quiesce, trace });
  if (parsed.trace === false) throw invalidOption("trace", 'true or "applied"', false);
  return {
    ...parsed,
    machine: spec,
    trace: traceFor(parsed.trace, compareResults),
    compareResults,
    createMachine: await loadChoice({ ...spec, Class }),
  };
}

function seedOfEnvironment(): number | undefined {
  const text = process.env["FLOTILLA_SEED"]?.trim() ?? "";
  if (text === "") return undefined;
  if (/^[+-]?\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw invalidOption("FLOTILLA_SEED", "an integer, such as the seed that a failed test has printed", text);
}

/** A plan without faults and clients, in which disks are fast and clocks are exact. */
export function planOf(settings: ClusterSettings): Plan {
  const { seed, peers, heartbeatMs, electionMs, maxClockDrift, quiesce, snapshotEvery, maxPendingBytes } = settings;
  return {
    ...{ seed, heartbeatMs, electionMs, maxClockDrift, quiesce, snapshotEvery, maxPendingBytes },
    spacesSnapshots: settings.spacesSnapshots,
    maxElectionBackoff: settings.maxElectionBackoff ?? 0,
    peers: peers.length,
    voters: peers.length,
    clockRates: peers.map(() => 1),
    leases: true,
    majorityFirst: true,
    defersToHeartbeat: true,
    durable: false,
    ownBytes: false,
    replaceBytes: 1 << 20,
    chunkBytes: 128 << 10,
    limits: { ...DEFAULT_LIMITS, cacheBytes: settings.cacheBytes },
    saveMs: [0.05, 0.3],
    wakeMs: [0.005, 0.02],
    stepMs: 0,
    // The cluster has the network of the threads, and the test is its only client.
    noise: { delayMs: [0, 0], loss: 0, duplicate: 0, hold: 0, heldMs: [0, 0], ghost: 0 },
    ...{ fenced: false, tellsLoss: false, news: false, faults: [], forMs: 0 },
    ...{ clients: 0, commandsPerSecond: 0, keys: 0, queries: 0, retryMs: 0, giveUpMs: 0, idle: [] },
  };
}
