import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { Supervisor } from "../../actors/app/supervisor.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { writeIdentity } from "../../cluster/directory/identity-file.ts";
import type { StoredCluster } from "../../cluster/directory/stored-cluster.ts";
import type { ScrubFinding } from "../../cluster/monitoring/scrub-report.ts";
import type { SupervisorOptions } from "../../cluster/options/supervisor-options.ts";
import { ownModule } from "../../home.ts";
import { copyFiles } from "../../storage/backup/copy-store.ts";
import { isStore } from "../../storage/inspection/inspect-store.ts";
import { findHolder, silenceTimeoutOf } from "../../storage/lock/holder.ts";
import { delay } from "../../timers.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { listenForInterrupt } from "../interrupt.ts";
import { inTemporaryFolder } from "../temporary-folder.ts";
import type { Inspected } from "./report.ts";
import type { FoundStores } from "./stores.ts";

/** The names of the built-in durable state machines, and their modules. */
const BUILT_IN = new Map([
  ["durable-map", "cluster/kv/map/durable-key-value"],
  ["etcd", "services/etcd/machine"],
  ["objects", "services/object/store/object-store"],
]);

const POLL_MS = 20;

/** The result of comparing the replicas' states. */
export interface Compared {
  readonly machine: string;
  /** Whether at least two states were compared, and all that were are equal. */
  readonly equal: boolean;
  readonly index: number | undefined;
  readonly peers: readonly (Pick<ScrubFinding, "peer" | "outcome"> & { readonly problem: string | undefined })[];
}

/**
 * Compares the states of a stopped cluster's replicas. It runs a temporary copy of the cluster, since the wrong state
 * machine would destroy the data.
 * @param machine the name of a built-in state machine, or the path of a module. Default: the key-value map.
 * @throws UsageError if the cluster is running or needs another machine; RaftError if the copy does not start.
 */
export async function compareReplicas(
  found: FoundStores,
  stores: readonly Inspected[],
  machine: string | undefined,
): Promise<Compared> {
  await checkComparable(found, stores, machine);
  const interrupt = listenForInterrupt();
  return inTemporaryFolder("inspect", async (copy) => {
    await copyCluster(found, copy);
    const supervisor = await Supervisor.start({
      directory: copy,
      peers: found.stores.map(({ peer }) => peer),
      machine: moduleOf(machine),
      scrub: { compare: true },
      repair: false,
      snapshotEvery: 0,
      // A peer that stops for its replay could not be compared.
      checkReplay: false,
    }).catch((error: RaftError) => Promise.reject(withMachineFlag(error, copy, found, stores)));
    interrupt.signal.addEventListener("abort", () => supervisor.stop().catch(() => {}));
    try {
      await catchUp(supervisor, interrupt.signal);
      const { index, findings } = await supervisor.scrub();
      const peers = findings
        .filter(({ check }) => check === "state")
        .map(({ peer, outcome, error }) => ({ peer, outcome, problem: error?.message }));
      const equal = index !== undefined && peers.every(({ outcome }) => outcome === "sound" || outcome === "skipped");
      return { machine: machine ?? "the key-value map", equal, index, peers };
    } finally {
      await supervisor.stop();
    }
  }).finally(interrupt.release);
}

/** The lines that follow the report on the stores. */
export function comparedInText({ machine, equal, peers }: Compared): string {
  const lines = peers.map(({ peer, outcome, problem }) => `  ${peer}: ${problem ?? outcome}\n`);
  return `\nstates, with ${machine}: ${equal ? "equal" : "not shown to be equal"}\n${lines.join("")}`;
}

async function checkComparable(found: FoundStores, stores: readonly Inspected[], machine: string | undefined) {
  const { directory, cluster } = found;
  if (cluster === undefined) throw new UsageError(`--compare: ${directory} is not a cluster's directory`);
  for (const path of Object.values(found.stored?.present ?? {})) {
    const holder = findHolder(path);
    if (holder !== undefined && (await silenceTimeoutOf(path, holder)) > 0) {
      throw new UsageError(`--compare: the cluster in ${path} is running. Stop it, or call scrub() in its app`);
    }
  }
  if (machine === undefined && stores.some(({ report }) => report.applied !== undefined)) {
    const names = [...BUILT_IN.keys()].join(", ");
    throw new UsageError(
      `--compare: this cluster has a durable state machine. Pass --machine: ${names}, or its module`,
    );
  }
}

/** The advice of a start with the wrong state machine is for an app, and its paths are those of the copy. */
function withMachineFlag(error: RaftError, copy: string, { directory }: FoundStores, stores: readonly Inspected[]) {
  if (error.code !== "ERR_MACHINE_MODULE") return error;
  const [problem] = error.message
    .replaceAll(copy, () => directory)
    .split(/\. Its data is unchanged|: it holds objects/);
  const [kind = "own"] = stores.flatMap(({ report }) => report.machineKinds ?? []);
  const machine = BUILT_IN.has(kind) ? kind : "with the path of the app's state machine";
  const advice = kind === "map" ? "Leave out --machine" : `Pass --machine ${machine}`;
  return new RaftError(error.code, `--compare: ${problem}. ${advice}`, { cause: error });
}

/** Copies the cluster into one directory, even if it has several. */
async function copyCluster({ stored, stores }: FoundStores, to: string): Promise<void> {
  const { identity } = stored as StoredCluster;
  const peers = Object.entries(identity.peers).map(([peer, { store, born }]) => [peer, { store, born }]);
  writeIdentity(to, { ...identity, peers: Object.fromEntries(peers), directories: undefined });
  for (const { peer, path, absence } of stores) {
    await mkdir(join(to, peer));
    if (absence === undefined && isStore(path)) await copyFiles(path, join(to, peer));
  }
}

function moduleOf(machine: string | undefined): SupervisorOptions["machine"] {
  const builtIn = BUILT_IN.get(machine ?? "");
  return builtIn === undefined ? machine : ownModule(builtIn);
}

/**
 * Waits until each peer has failed, or has applied the leader's log. The replay can outlast a verification pass's
 * timeout.
 */
async function catchUp(supervisor: Supervisor, signal: AbortSignal): Promise<void> {
  for (; !signal.aborted; await delay(POLL_MS)) {
    const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status()));
    const left = statuses.filter(({ state }) => state !== "given-up" && state !== "wedged");
    const end = left.find(({ role }) => role === "leader")?.lastIndex ?? Number.POSITIVE_INFINITY;
    if (2 * left.length <= statuses.length || left.every(({ lastApplied }) => lastApplied >= end)) return;
  }
}
