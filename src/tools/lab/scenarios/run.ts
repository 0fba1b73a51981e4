import { setMaxListeners } from "node:events";
import { hashSeed, seededRandom } from "../../../base/random.ts";
import { delay, performance } from "../../../timers.ts";
import { type Cluster, spawnCluster } from "../../testing/cluster.ts";
import { LabError } from "../../testing/lab-error.ts";
import { Lab } from "./lab.ts";
import type { LabColumns, Scenario } from "./scenario.ts";

/** The time limit of a scenario, as in the lab, in seconds. */
const MAX_SECONDS = 120;

const EXTENSION = import.meta.url.endsWith(".ts") ? "ts" : "js";
const MACHINES = {
  log: new URL(`./log-machine.${EXTENSION}`, import.meta.url),
  counter: new URL(`./counter-machine.${EXTENSION}`, import.meta.url),
  // The key-value map is built in, so it needs no module.
  "key-value": undefined,
};

/** Options of {@link runScenario}. */
export interface RunOptions {
  /** Determines the random choices of the scenario and its cluster, but not the order in which threads run. */
  readonly seed: number;
  /**
   * Called with the cluster before the scenario begins. The cluster then traces all steps. The returned promise is
   * awaited when the cluster has stopped.
   */
  readonly observe?: ((cluster: Cluster) => Promise<void>) | undefined;
  /** Aborts the scenario. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Runs a scenario on a fresh cluster, with the timeouts that the lab recommends. Every vote and entry is on disk before
 * it counts.
 * @throws LabError if the scenario fails. The message has the step and the seed.
 * @throws RaftError if the cluster does not start.
 * @throws the signal's reason if the scenario was aborted.
 */
export async function runScenario(scenario: Scenario, { seed, observe, signal }: RunOptions): Promise<LabColumns> {
  const cluster = await spawnCluster({
    peers: scenario.peers,
    machine: MACHINES[scenario.machine ?? "log"],
    durability: "disk",
    heartbeatMs: 100,
    electionMs: [250, 400],
    snapshotEvery: scenario.snapshotEvery ?? 0,
    seed,
    trace: observe === undefined ? "applied" : true,
  });
  const observed = observe?.(cluster);
  const ended = new AbortController();
  // Any number of clients may sleep at a time, and each sleep listens to this signal.
  setMaxListeners(0, ended.signal);
  const lab = new Lab(cluster, seededRandom(hashSeed(seed, scenario.name)), {
    sleep: (ms) => delay(ms, undefined, { signal: ended.signal }),
    isStrict: false,
  });
  try {
    await lab.network({ unreliable: scenario.unreliable });
    const columns = await measure(scenario, lab, AbortSignal.any([ended.signal, ...(signal ? [signal] : [])]));
    await cluster.stop();
    return columns;
  } catch (error) {
    if (signal?.aborted) {
      await cluster.stop().catch(() => {});
      throw signal.reason;
    }
    const message = error instanceof Error ? error.message : String(error);
    const report = `${scenario.name}, seed ${seed}, at the step "${lab.lastStep}": ${message}\n${await describe(cluster)}`;
    await cluster.stop().catch(() => {});
    throw new LabError(report, { cause: error });
  } finally {
    ended.abort();
    await observed;
  }
}

async function measure(scenario: Scenario, lab: Lab, signal: AbortSignal): Promise<LabColumns> {
  const begin = performance.now();
  const before = await lab.cluster.totals();
  const isLate = await Promise.race([
    scenario.run(lab).then(() => false),
    delay(MAX_SECONDS * 1_000, true, { signal }),
  ]);
  if (isLate) throw new LabError(`The scenario did not finish within ${MAX_SECONDS} s.`);
  const after = await lab.cluster.totals();
  return {
    seconds: (performance.now() - begin) / 1_000,
    rpcs: after.rpcs - before.rpcs,
    bytes: after.bytes - before.bytes,
    commands: after.commands - before.commands,
  };
}

/** The state of each peer, one per line, to help explain a failure. */
async function describe(cluster: Cluster): Promise<string> {
  const lines = cluster.peers.map(async (peer) => {
    const status = await peer.status();
    const { id, state, role, currentTerm, leader, commitIndex, lastApplied, incarnation } = status;
    const { firstIndex, lastIndex, snapshotIndex } = status;
    const reach = cluster.connected.has(id) ? "connected" : "cut off";
    const log = `log ${firstIndex}..${lastIndex} after the snapshot at ${snapshotIndex}, commit ${commitIndex}, applied ${lastApplied}`;
    return `  ${id}: ${state}, ${reach}, ${role} in term ${currentTerm}, leader ${leader ?? "unknown"}, ${log}, incarnation ${incarnation}`;
  });
  return (await Promise.all(lines)).join("\n");
}
