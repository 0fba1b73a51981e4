import { randomBytes } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";
import { errorData } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { type Clock, NODE_CLOCK } from "../../base/time/clock.ts";
import { monotonicNow } from "../../base/time/monotonic.ts";
import type { ChannelRequest } from "../../cluster/client/protocol.ts";
import { checksOf } from "../../cluster/deploy/checks.ts";
import { loadMachine } from "../../cluster/replica/load-machine.ts";
import { endWhenFailed } from "../../cluster/threads/end-when-failed.ts";
import { MachineCalls } from "../../cluster/threads/machine-calls.ts";
import { flushOutput } from "../../cluster/threads/output.ts";
import { Parent } from "../../cluster/threads/parent.ts";
import { type FormerCluster, hasLoadingDrawn, seedCommands, watchProgress } from "../../machine/clock/command-clock.ts";
import { replaceTimeOrigin, setMachineClocks } from "../../machine/clock/replace-clocks.ts";
import { mayLoadOnRetry } from "../../machine/loading/load.ts";
import { hasMap, loadedKinds } from "../../machine/release/kinds.ts";
import { announceRestore } from "../../machine/restores.ts";
import type { AnyStateMachine } from "../../machine/state-machine.ts";
import { delay, setImmediate } from "../../timers.ts";
import { type Etcd, isRefusal, refusalOf, timeoutOf } from "./connection/etcd.ts";
import { Failover } from "./connection/failover.ts";
import { Members } from "./connection/members.ts";
import { checkOneCluster } from "./connection/one-cluster.ts";
import { constructorSeedOf } from "./constructor-seed.ts";
import { HostReplica, type HostReplicaOptions } from "./host-replica.ts";
import { Layout } from "./layout.ts";
import { type MachineReplica, replicaOf } from "./machine-replica.ts";
import type { EtcdSettings, HostData, PurgeRequest, ReplicaEvent } from "./settings.ts";

// The thread of a host's replica: loads the state machine, connects to etcd, and then serves the app's calls.

/** See `HostReplicaOptions.minLogBytes`. */
const MIN_LOG_BYTES = 8 << 20;

/** How long a starting host waits for etcd's first response, in milliseconds. After that it retries forever. */
const CONNECT_TIMEOUT_MS = 15_000;
const POLL_MS = 200;

const CLOCK: Clock = { ...NODE_CLOCK, now: monotonicNow };

type Emit = (event: ReplicaEvent) => void;

async function main(data: HostData, app: Parent): Promise<void> {
  const { settings, name, cluster, stuckMs, channel } = data;
  const emit: Emit = (event) => app.send(event);
  const warn = ({ code, message }: RaftError) => emit({ kind: "warning", code, message });
  const machine = await loadReplica(data, emit, warn);
  const members = await Members.connect(settings.etcd);
  const etcd = new Failover(members, CLOCK, Math.random());
  members.onStall = (error) => emit({ kind: "stall", error: error && errorData(error, error.code) });
  if (cluster === undefined) await connect(members, etcd, settings.etcd, warn);
  const host = new HostReplica({
    id: name,
    cluster,
    // Each start uses a unique name, since batches from the previous one may still reach the log.
    host: `${name}-${randomBytes(8).toString("hex")}`,
    etcd,
    layout: new Layout(settings.etcd.prefix),
    clock: CLOCK,
    ...machine,
    compacts: settings.etcd.compact,
    quotaBytes: settings.etcd.quotaBytes,
    minLogBytes: MIN_LOG_BYTES,
    trace: settings.trace,
    stuckMs,
    reply: (replies) => channel.postMessage(replies),
    onFull: (error) => emit({ kind: "full", error: error && errorData(error, "ERR_STORAGE_FULL") }),
    onSnapshotFailed: (error) => emit({ kind: "snapshot-failed", error: errorData(error, error.code) }),
    onLease: (lease) => emit({ kind: "lease", lease }),
    onProgress: () => emit({ kind: "progress" }),
    onWarning: (message) => emit({ kind: "warning", message }),
    onFailed: (error) => fail(app, error),
    onSnapshot: ({ index, bytes, installed }) => emit({ kind: "snapshot", index, bytes, installed }),
  });
  app.listen(async (request: PurgeRequest | { readonly kind: "stop" }) => {
    if (request.kind === "purge") {
      const outcome = await host.purgeStep(request.state).catch((error) => errorData(error, "ERR_STORAGE_FAILED"));
      return emit({ kind: "purge", id: request.id, outcome });
    }
    await host.end().finally(async () => {
      members.close();
      await flushOutput();
      emit({ kind: "stopped" });
    });
  });
  await host.begin();
  channel.on("message", (request: ChannelRequest) => host.request(request));
  emit({ kind: "up", cluster: host.cluster, hasMap: hasMap(machine.kinds) });
}

/** Loads the state machine. @returns the options of `HostReplica` that depend on it. */
async function loadReplica(
  { settings, name, cluster, seed, calls: memory, leftOut }: HostData,
  emit: Emit,
  warn: (error: RaftError) => void,
): Promise<MachineReplica & Pick<HostReplicaOptions, "spareReplica" | "onCluster">> {
  const calls = new MachineCalls(memory, 0);
  watchProgress(() => calls.progress());
  setMachineClocks(() => calls.current.call !== "none");
  const load = async () => {
    calls.enter("load", 0);
    replaceTimeOrigin();
    const loaded = await loadMachine(settings.machine, leftOut, seed);
    calls.leave();
    return loaded;
  };
  const { machine, createMachine } = await load().catch((error: unknown) => {
    if (mayLoadOnRetry(error, leftOut)) emit({ kind: "needs-preloads" });
    throw error;
  });
  const dependsOnSeed = hasLoadingDrawn();
  // The machine loads before etcd is asked, so its seed is a guess. Only a new thread evaluates a module again.
  const checkSeed = (former?: readonly FormerCluster[]) => {
    const needed = constructorSeedOf(former);
    if (!dependsOnSeed || needed === seed) return;
    emit({ kind: "needs-seed", seed: needed });
    throw new RaftError("ERR_STOPPED", "the state machine must be loaded again, with the seed of its prefix");
  };
  const kinds = loadedKinds(settings.machine.module);
  // A later thread loads the files again, and `checkReplay: false` does not accept the edits since the first.
  const checks = checksOf(settings.checkReplay || cluster !== undefined);
  return {
    ...replicaOf(name, machine, kinds, calls, warn, createMachine, checks),
    async spareReplica(id, former) {
      checkSeed(former);
      const { machine: spare } = await load();
      introduce(spare, id, former);
      return replicaOf(name, spare, kinds, calls, undefined, undefined, checks);
    },
    onCluster(id, former) {
      checkSeed(former);
      introduce(machine, id, former);
    },
  };
}

/** Tells a state machine, and the random numbers of its commands, which cluster they belong to. */
function introduce(machine: AnyStateMachine, cluster: string, former?: readonly FormerCluster[]): void {
  seedCommands(cluster, former);
  announceRestore(machine, cluster, former);
}

/** The first contact of a host with etcd. @throws RaftError as {@link reach} and {@link checkOneCluster} do. */
async function connect(
  members: Members,
  etcd: Etcd,
  settings: EtcdSettings,
  warn: (error: RaftError) => void,
): Promise<void> {
  const answered = await checkOneCluster(members, settings.addresses, CLOCK, warn);
  // The first request must not wait for a silent member again.
  if (answered > 0 && answered < members.count) etcd.nextMember();
  await reach(etcd, settings);
  if (answered === 0) await checkOneCluster(members, settings.addresses, CLOCK, warn);
}

/** Waits for etcd's first response, even a refusal. @throws RaftError `ERR_TIMEOUT` if none arrives in time. */
async function reach(etcd: Etcd, { addresses, prefix }: EtcdSettings): Promise<void> {
  const until = monotonicNow() + CONNECT_TIMEOUT_MS;
  for (let attempt = 0; ; attempt++) {
    try {
      await etcd.call("Range", { key: new Layout(prefix).guard }, timeoutOf(attempt));
      return;
    } catch (cause) {
      if (isRefusal(cause)) return;
      if (monotonicNow() > until) {
        const message = `no member of etcd answers at ${addresses.join(", ")}: ${(cause as Error).message}`;
        throw new RaftError("ERR_TIMEOUT", message, { cause });
      }
      etcd.nextMember();
      await delay(POLL_MS);
    }
  }
}

/** Reports the error to the app, and terminates the thread. */
function fail(app: Parent, error: unknown): void {
  app.send({
    kind: "failed",
    error: errorData(isRefusal(error) ? refusalOf(error) : error, "ERR_STORAGE_FAILED"),
  } satisfies ReplicaEvent);
  setImmediate(() => {
    throw error;
  });
}

if (parentPort !== null) {
  endWhenFailed();
  const app = new Parent(parentPort);
  main(workerData as HostData, app).catch((error: unknown) => fail(app, error));
}
