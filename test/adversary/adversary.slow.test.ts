import { expect, inject, test } from "vitest";
import { errorTagOf } from "../../src/base/errors/error-data.ts";
import { durableKeyValueMap } from "../../src/index.ts";
import { simulateCluster, spawnCluster } from "../../src/tools/testing/index.ts";
import { Draw } from "../../src/tools/testing/simulator/draw.ts";
import { isSoak, seeds } from "../built/seed.ts";
import { Clients, KEYS } from "./clients.ts";
import { faultsOf } from "./faults.ts";
import { HostileNetwork } from "./network.ts";
import { checkAppends, checkWatch } from "./oracle.ts";
import { Run } from "./run.ts";

// A random adversary decides the fate of every message between the peers (network.ts). Meanwhile it interrupts peers,
// impairs disks and sets the clock, and on threads it changes the members and the leader (faults.ts).
//
// 1. No peer crashes by itself, and the test cluster's own checks hold.
// 2. Once the faults end, the cluster commits again and all peers agree, although copies of old messages arrive.
// 3. What the clients saw is linearizable, and their watches agree with it (oracle.ts).
//
// A seed repeats a run in virtual time. On threads it determines the options, but not the timing.

/** Only catches a hang. */
const PATIENT = { timeoutMs: 60_000 };

test.for(seeds(isSoak() ? 6 : 3, inject("seed")))(
  "a cluster withstands the adversary in virtual time (seed %i)",
  async (seed) => {
    const draw = new Draw(seed, "adversary");
    await using cluster = await simulateCluster({
      seed,
      peers: draw.pick([2, 3, 3, 3, 4, 5, 5]),
      ...drawOptions(draw),
    });
    await play(new Run(cluster, draw), 25);
  },
);

test.for(seeds(1, inject("seed")))("a cluster withstands the adversary on threads (seed %i)", async (seed) => {
  const draw = new Draw(seed, "adversary");
  await using cluster = await spawnCluster({ seed, peers: draw.pick([3, 3, 4]), ...drawOptions(draw) });
  await play(new Run(cluster, draw), 14);
});

function drawOptions(draw: Draw) {
  return {
    snapshotEvery: draw.pick([5, 20, 60, 10_000]),
    quiesce: draw.chance(0.5),
    ...(draw.chance(0.5) && { electionMs: [150, 300] as const }),
    ...(draw.chance(0.5) && { machine: durableKeyValueMap }),
    ...(draw.chance(0.3) && { restart: {} }),
  };
}

async function play(run: Run, phases: number): Promise<void> {
  const { cluster, draw } = run;
  const watching = watchForCrashes(run).catch(run.tolerate);
  // Large values give a snapshot several chunks.
  const value = "x".repeat(draw.chance(0.1) ? 100_000 : 1);
  for (const key of ["x", "y", "z"]) await cluster.session().propose({ op: "put", key, value }, PATIENT);

  const network = new HostileNetwork(run);
  const hold = await cluster.faults.hold();
  run.spawn(() => network.relay(hold));
  const clients = new Clients(run);
  try {
    for (let phase = 0; phase < phases; phase++) await playPhase(run, network, clients);
    await (draw.chance(0.5) ? hold.release() : hold.discard());
    await run.join();
  } finally {
    await clients.stop();
  }

  const finals = await whileReviving(run, () => {
    network.duplicate(30);
    return agreedValues(run);
  });
  for (const [key, final] of finals) {
    const calls = clients.history.operations.filter(({ input }) => input.key === key);
    checkAppends(calls, final);
    for (const watch of clients.watches) if (watch.key === key) checkWatch(watch, calls, final);
  }
  await cluster.stop();
  await watching;
  await run.join();
}

/** A phase has one policy of the network, and up to two faults: one at its start, and one that a message triggers. */
async function playPhase(run: Run, network: HostileNetwork, clients: Clients): Promise<void> {
  const { draw } = run;
  const faults = faultsOf(run, network);
  network.changePolicy();
  clients.isIdle = draw.chance(0.05);
  if (draw.chance(0.4)) run.spawn(() => run.pick(faults)(network.drawVictim()));
  if (draw.chance(0.6)) network.setTrigger(run.pick(faults));
  const leaks = draw.pick([0, 0, 1, 8]);
  const duplicates = draw.pick([0, 1, 4]);
  for (let ticks = draw.pick([3, 15, 30, 45]); ticks > 0; ticks--) {
    await run.sleep(draw.integer(1, 30));
    network.leak(leaks);
    network.duplicate(duplicates);
  }
  if (draw.chance(0.3)) network.flush();
  run.throwIfFailed();
}

async function watchForCrashes({ cluster }: Run): Promise<void> {
  for await (const event of cluster.events({ maxUnread: Number.POSITIVE_INFINITY })) {
    if (event.type !== "crash" || event.requested || errorTagOf(event.error) === "injected") continue;
    throw new Error(`${event.peer} has crashed by itself: ${event.error?.message}`);
  }
}

/** Keeps starting peers while `task` runs. Once is not enough: a write can fail after its disk's fault has ended. */
async function whileReviving<Result>(run: Run, task: () => Promise<Result>): Promise<Result> {
  let isDone = false;
  run.spawn(async () => {
    while (!isDone) {
      await Promise.all(run.cluster.peers.map((peer) => peer.start().catch(run.tolerate)));
      await run.sleep(200);
    }
  });
  try {
    return await task();
  } finally {
    isDone = true;
    await run.join();
  }
}

/** The final value of each key, which all members must have. */
async function agreedValues(run: Run): Promise<Map<string, string>> {
  const finals = new Map<string, string>();
  for (const key of KEYS) {
    // A call that has timed out may still be applied, so only what precedes this mark is final.
    const { index } = await run.cluster.session().propose({ op: "append", key, value: "|" }, PATIENT);
    const values = new Set<string | undefined>();
    for (const id of run.ids) values.add((await readLocally(run, id, key, index))?.split("|")[0]);
    values.delete(undefined);
    expect([...values], `the members' values of ${key}`).toHaveLength(1);
    finals.set(key, [...values].join());
  }
  return finals;
}

/** Waits for a peer to be up and to catch up. @returns undefined if a pending membership change removes it first. */
async function readLocally(run: Run, id: string, key: string, minIndex: number): Promise<string | undefined> {
  const options = { consistency: "local", minIndex, timeoutMs: 1_000 } as const;
  for (let attempt = 1; run.ids.includes(id); attempt++) {
    try {
      return String(await run.cluster.peer(id).query({ op: "get", key }, options));
    } catch (cause) {
      run.tolerate(cause);
      if (attempt === 60) throw new Error(`${id} does not catch up with entry ${minIndex}`, { cause });
      await run.sleep(500);
    }
  }
  return undefined;
}
