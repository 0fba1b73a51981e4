import type { DiskFault } from "../../src/actors/shared/disk-faults.ts";
import type { Cluster } from "../../src/tools/testing/index.ts";
import type { HostileNetwork } from "./network.ts";
import type { Run } from "./run.ts";

/** Injects a fault, mostly at the given peer. A fault of a peer or a disk has ended when the result settles. */
type Fault = (id: string) => unknown;

const BRIEF = { timeoutMs: 2_000 };

/** The faults that the run's kind of cluster supports. One that is listed twice is drawn twice as often. */
export function faultsOf(run: Run, network: HostileNetwork): Fault[] {
  const { cluster } = run;
  const wait = () => run.sleep(run.pick([1, 20, 200, 600]));
  const drawDelay = () => run.pick([5, 60, 400]);
  const drawFailure = () => run.pick(["full", "error"] as const);

  async function interrupt(id: string, begin: "crash" | "stop" | "pause", end: "start" | "resume") {
    await cluster.peer(id)[begin]();
    await wait();
    await cluster.peer(id)[end]();
  }

  async function impairDisk(id: string, fault: DiskFault, meanwhile = wait) {
    await cluster.faults.disk(id, fault);
    await meanwhile().finally(() => cluster.faults.disk(id, {}));
    await cluster.peer(id).start();
  }

  return [
    (id) => interrupt(id, "crash", "start"),
    (id) => interrupt(id, "crash", "start"),
    (id) => interrupt(id, "stop", "start"),
    (id) => interrupt(id, "pause", "resume"),
    (id) => impairDisk(id, { delayMs: drawDelay() }),
    (id) => impairDisk(id, { delayMs: drawDelay() }, () => wait().then(() => cluster.peer(id).crash())),
    (id) => impairDisk(id, { fail: drawFailure(), delayMs: run.pick([0, drawDelay()]) }),
    (id) => cluster.peer(id).snapshot(),
    (id) => network.isolate(id),
    () => cluster.faults.clock({ offsetMs: run.pick([0, -1, 1]) * run.pick([100, 60_000, 7_200_000]) }),
    ...("clock" in cluster ? [] : adminOperations(run, cluster)),
  ];
}

function adminOperations(run: Run, cluster: Cluster): Fault[] {
  const resize = (id: string, min: number) =>
    run.ids.length > min ? cluster.removePeer(id, BRIEF) : cluster.addPeer({}, BRIEF);
  return [
    () => cluster.transferLeadership(run.pick(run.ids), BRIEF),
    () => cluster.transferLeadership(undefined, BRIEF),
    (id) => resize(id, 2),
    (id) => resize(id, 3),
    (id) => run.ids.length < 6 && cluster.replacePeer(id, {}, BRIEF),
  ];
}
