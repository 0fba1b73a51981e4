import { isEqual } from "../../../base/is-equal.ts";
import { inspectShort } from "../../testing/inspect-short.ts";
import { expect, type RaftLab } from "./lab.ts";
import type { Applied } from "./log-machine.ts";
import type { ScenarioSpec } from "./scenario.ts";

/** How many entries are applied between two snapshots: the lab's SnapShotInterval. */
const SNAPSHOT_EVERY = 10;

/** The maximum size of a log. It must be below the lab's MAXLOGSIZE of 2,000 bytes. */
const MAX_LOG_BYTES = 1_999;

const ITERATIONS = 30;

const retry = { retry: true };

/** Part 3D: snapshots that replace the beginning of the log. */
export const snapshots: readonly ScenarioSpec<RaftLab>[] = [
  {
    name: "SnapshotBasic3D",
    title: "snapshots basic",
    snapshotEvery: SNAPSHOT_EVERY,
    mit: { seconds: 11.6, rpcs: 176, bytes: 61_716, commands: 192 },
    run: (lab) => manySnapshots(lab, undefined),
  },
  {
    name: "SnapshotInstall3D",
    title: "install snapshots (disconnect)",
    snapshotEvery: SNAPSHOT_EVERY,
    mit: { seconds: 64.2, rpcs: 878, bytes: 320_610, commands: 336 },
    run: (lab) => manySnapshots(lab, "cut off"),
  },
  {
    name: "SnapshotInstallUnreliable3D",
    title: "install snapshots (disconnect+unreliable)",
    unreliable: true,
    snapshotEvery: SNAPSHOT_EVERY,
    mit: { seconds: 81.1, rpcs: 1_059, bytes: 375_850, commands: 341 },
    run: (lab) => manySnapshots(lab, "cut off"),
  },
  {
    name: "SnapshotInstallCrash3D",
    title: "install snapshots (crash)",
    snapshotEvery: SNAPSHOT_EVERY,
    mit: { seconds: 53.5, rpcs: 601, bytes: 256_638, commands: 339 },
    run: (lab) => manySnapshots(lab, "crash"),
  },
  {
    name: "SnapshotInstallUnCrash3D",
    title: "install snapshots (unreliable+crash)",
    unreliable: true,
    snapshotEvery: SNAPSHOT_EVERY,
    mit: { seconds: 63.5, rpcs: 687, bytes: 288_294, commands: 336 },
    run: (lab) => manySnapshots(lab, "crash"),
  },
  {
    name: "SnapshotAllCrash3D",
    title: "crash and restart all servers",
    snapshotEvery: SNAPSHOT_EVERY,
    mit: { seconds: 19.5, rpcs: 268, bytes: 81_352, commands: 58 },
    async run(lab) {
      await lab.cluster.one(lab.number(), 3, retry);
      for (let round = 1; round <= 5; round++) {
        lab.step(`round ${round} of 5: a few commands`);
        await lab.commitMany(aFew(lab));
        const before = await lab.cluster.one(lab.number(), 3, retry);
        lab.step(`round ${round} of 5: crash and restart all`);
        await crashAndRestartAll(lab);
        const after = await lab.cluster.one(lab.number(), 3, retry);
        expect(after > before, () => `A command got index ${after}, but one before the crash had ${before}.`);
      }
      await expectSameState(lab);
    },
  },
  {
    name: "SnapshotInit3D",
    title: "snapshot initialization after crash",
    snapshotEvery: SNAPSHOT_EVERY,
    async run(lab) {
      lab.step("enough commands for a snapshot");
      await lab.commitMany(1 + SNAPSHOT_EVERY + 1);
      for (const time of ["once", "twice"]) {
        lab.step(`crash and restart all, ${time}, with one command that is written beside the snapshot`);
        await crashAndRestartAll(lab);
        await lab.cluster.one(lab.number(), 3, retry);
      }
      await expectSameState(lab);
    },
  },
];

/**
 * A victim repeatedly misses entries that the others then compact. It is usually a follower, and sometimes the leader.
 */
async function manySnapshots(lab: RaftLab, fault: "cut off" | "crash" | undefined): Promise<void> {
  await lab.cluster.one(lab.number(), 3, retry);
  let leader = await lab.leader();
  for (let round = 0; round < ITERATIONS; round++) {
    const follower = lab.after(leader, 1);
    const [victim, sender] = round % 3 === 1 ? [leader, follower] : [follower, leader];
    lab.step(`round ${round + 1} of ${ITERATIONS}: ${fault ?? "spare"} ${victim}, and propose commands to ${sender}`);
    if (fault === "cut off") await lab.disconnect(victim);
    if (fault === "crash") await lab.cluster.crash(victim);
    if (fault !== undefined) await lab.cluster.one(lab.number(), 2, retry);
    await lab.beginMany(sender, aFew(lab));
    await lab.cluster.one(lab.number(), fault === undefined ? 3 : 2, retry);
    await lab.expectShortLogs(MAX_LOG_BYTES);
    if (fault === undefined) continue;
    lab.step(`round ${round + 1} of ${ITERATIONS}: ${victim} comes back`);
    if (fault === "cut off") await lab.connect(victim);
    else await lab.restart(victim);
    await lab.cluster.one(lab.number(), 3, retry);
    leader = await lab.leader();
  }
  await expectSameState(lab);
}

/** A random number of commands, in half of the cases too few for a snapshot. */
function aFew(lab: RaftLab): number {
  return SNAPSHOT_EVERY / 2 + lab.below(SNAPSHOT_EVERY);
}

async function crashAndRestartAll(lab: RaftLab): Promise<void> {
  for (const id of lab.ids) await lab.cluster.crash(id);
  await lab.restart(...lab.ids);
}

/**
 * Checks that each peer's state has every command of the log once, at its index, whichever snapshots the peer began
 * with.
 */
async function expectSameState(lab: RaftLab): Promise<void> {
  lab.step("compare the states of all peers with the log");
  for (const peer of lab.cluster.peers) {
    const state = (await peer.query(undefined, { consistency: "local" })) as readonly Applied[];
    // The `applied` event arrives shortly after the state shows the entry.
    for (const [index] of state) await lab.cluster.wait(index, 1);
    const log: Applied[] = [];
    for (let index = 1; index <= (state.at(-1)?.[0] ?? 0); index++) {
      const { command } = await lab.cluster.committed(index);
      if (command !== undefined) log.push([index, command]);
    }
    const differing = log.findIndex((one, at) => !isEqual(one, state[at]));
    expect(
      differing === -1 && state.length === log.length,
      () =>
        `${peer.id} should have ${log.length} commands and has ${state.length}; the first that differs should be ` +
        `${inspectShort(log[differing])}, but is ${inspectShort(state[differing])}.`,
    );
  }
}
