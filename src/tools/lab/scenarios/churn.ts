import type { LabHelpers } from "../../testing/lab-helpers.ts";
import { ELECTION_MS, expect, type RaftLab } from "./lab.ts";
import type { ScenarioSpec } from "./scenario.ts";

/** Part 3C, second half: clients that keep running while the network and the peers fail. */
export const churn: readonly ScenarioSpec<RaftLab>[] = [
  {
    name: "UnreliableAgree3C",
    title: "unreliable agreement",
    peers: 5,
    unreliable: true,
    mit: { seconds: 1.7, rpcs: 1_044, bytes: 366_392, commands: 246 },
    async run(lab) {
      lab.step("245 commands, five at a time");
      const retry = { retry: true };
      const others: Promise<unknown>[] = [];
      for (let round = 1; round < 50; round++) {
        for (let i = 0; i < 4; i++) {
          const other = lab.cluster.one(100 * round + i, 1, retry);
          // Awaited below. If something else fails first, this rejection must not stay unhandled.
          other.catch(() => {});
          others.push(other);
        }
        await lab.cluster.one(round, 1, retry);
      }
      await lab.network({ unreliable: false });
      await Promise.all(others);
      lab.step("one more, on a reliable network");
      await lab.cluster.one(100, 5, retry);
    },
  },
  {
    name: "ReliableChurn3C",
    title: "churn",
    peers: 5,
    mit: { seconds: 16.1, rpcs: 8_864, bytes: 44_771_259, commands: 1_544 },
    run: churning,
  },
  {
    name: "UnreliableChurn3C",
    title: "unreliable churn",
    peers: 5,
    unreliable: true,
    mit: { seconds: 16.5, rpcs: 4_220, bytes: 6_414_632, commands: 906 },
    run: churning,
  },
];

/** Clients propose commands and record what they see committed, while peers are cut off, crash and restart. */
async function churning(lab: RaftLab): Promise<void> {
  let stopped = false;
  const clients = [0, 1, 2].map((me) => client(lab, me, () => stopped));
  // Awaited below. If something else fails first, the rejections that it causes here must not stay unhandled.
  const values = Promise.all(clients);
  values.catch(() => {});
  try {
    for (let round = 1; round <= 20; round++) {
      lab.step(`round ${round} of 20: cut off, start and crash peers at random`);
      await Promise.all([lab.sleep(0.7 * ELECTION_MS), disturb(lab)]);
    }
    lab.step("bring all back");
    await lab.sleep(ELECTION_MS);
    await lab.network({ unreliable: false });
    await Promise.all(lab.ids.map((id) => bringBack(lab, id)));
  } finally {
    stopped = true;
  }
  const seen = (await values).flat();
  await lab.sleep(ELECTION_MS);
  const last = await lab.cluster.one(lab.number(), 5, { retry: true });
  lab.step("check that the log has what the clients saw committed");
  const log = new Set(await readLog(lab.cluster, last));
  for (const value of seen) expect(log.has(value), () => `${value} was committed, but is not in the log.`);
}

async function disturb(lab: RaftLab): Promise<void> {
  if (lab.happens(0.2)) await lab.disconnect(lab.randomPeer());
  if (lab.happens(0.5)) await bringBack(lab, lab.randomPeer());
  if (lab.happens(0.2)) await lab.cluster.crash(lab.randomPeer());
}

/** Proposes commands until it is stopped. @returns the commands that it has seen committed. */
async function client(lab: RaftLab, me: number, isStopped: () => boolean): Promise<readonly number[]> {
  const values: number[] = [];
  while (!isStopped()) {
    const command = lab.number();
    const at = (await lab.beginEverywhere(() => command)).at(-1);
    if (at === undefined) {
      await lab.sleep(79 + me * 17);
      continue;
    }
    for (const ms of [10, 20, 50, 100, 200]) {
      const committed = await lab.cluster.committed(at.index);
      if (committed.count > 0) {
        if (committed.command === command) values.push(command);
        break;
      }
      await lab.sleep(ms);
    }
    await lab.pace(at.index);
  }
  return values;
}

/** Reconnects a peer, and starts it if it is down. */
async function bringBack(lab: RaftLab, id: string): Promise<void> {
  if (await lab.isUp(id)) await lab.connect(id);
  else await lab.restart(id);
}

/** The commands of the log up to the index `last`, which is applied. Waits until all five peers have applied them. */
export async function readLog(
  cluster: Pick<LabHelpers, "committed" | "wait">,
  last: number,
): Promise<readonly unknown[]> {
  // The first leader's no-op may be applied before the cluster is watched. Only a restart would then report it.
  let first = 1;
  while (first < last && (await cluster.committed(first)).count === 0) first++;
  const commands: unknown[] = [];
  for (let index = first; index <= last; index++) commands.push((await cluster.wait(index, 5))?.command);
  return commands;
}
