import { loadavg } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { quantile } from "../src/cli/quantiles.ts";
import type * as flotilla from "../src/index.ts";

// Measures what clients notice of a transfer, of the replacement of a peer, and of scrubbing. Needs `npm run build`.
//
//     npx tsx bench/healing.ts [--parts transfer,replace,scrub] [--trials 30] [--megabytes 200] [--runs 3]

const { values } = parseArgs({
  options: {
    parts: { type: "string", default: "transfer,replace,scrub" },
    trials: { type: "string", default: "30" },
    megabytes: { type: "string", default: "200" },
    runs: { type: "string", default: "3" },
  },
});
const built = new URL("../dist/index.js", import.meta.url).href;
const { Supervisor, durableKeyValueMap } = (await import(built)) as typeof flotilla;

const SMALL = "x".repeat(256);
const KEYS = 10_000;
/** The length of the baseline before a replacement. */
const BEFORE_MS = 4_000;
/** Longer than the election timeout, during which a restarted peer grants no vote. */
const SETTLE_MS = 400;

const put = (key: number) => ({ op: "put", key: `k${key % KEYS}`, value: SMALL });
const median = (all: readonly number[]) => quantile(all, 0.5).toFixed(1);

/** Runs `work` beside a closed loop of commands in a session. */
async function closedLoop(supervisor: flotilla.Supervisor, outstanding: number, work: () => Promise<unknown>) {
  const session = supervisor.session();
  await session.propose(put(0));
  const began = performance.now();
  let [isOver, count, longestMs] = [false, 0, 0];
  const clients = Array.from({ length: outstanding }, async () => {
    while (!isOver) {
      const sent = performance.now();
      await session.propose(put(count++));
      longestMs = Math.max(longestMs, performance.now() - sent);
    }
  });
  await work();
  isOver = true;
  await Promise.all(clients);
  return { longestMs, perSecond: (1_000 * count) / (performance.now() - began) };
}

/** Runs `work` beside one command per millisecond, without a session. A latency counts from when its command was due. */
async function openLoop(supervisor: flotilla.Supervisor, work: Promise<unknown>) {
  const began = performance.now();
  const over = work.then(() => true);
  const latencies: number[] = [];
  const calls: Promise<unknown>[] = [];
  let failed = 0;
  while (!(await Promise.race([over, sleep(1)]))) {
    while (began + calls.length <= performance.now()) {
      const due = began + calls.length;
      const call = supervisor.propose(put(calls.length)).then(() => latencies.push(performance.now() - due));
      calls.push(call.catch(() => failed++));
    }
  }
  await Promise.all(calls);
  const [p99, longest] = [0.99, 1].map((part) => quantile(latencies, part).toFixed(1));
  return `${calls.length} calls, ${failed} failed, median ${median(latencies)}, p99 ${p99}, longest ${longest} ms`;
}

/** The longest wait of one client while the leader changes, in each of three ways in turn. */
async function transfer(): Promise<void> {
  const supervisor = await Supervisor.start({ restart: { intensity: Number.POSITIVE_INFINITY } });
  const ways = {
    transfer: () => supervisor.transferLeadership(),
    crash: (leader: flotilla.Peer) => leader.crash(),
    partition: (leader: flotilla.Peer) => supervisor.faults.isolate(leader.id),
  };
  const pauses = new Map(Object.keys(ways).map((name) => [name, [] as number[]]));
  for (let trial = 0; trial < Number(values.trials); trial++) {
    for (const [name, change] of Object.entries(ways)) {
      await supervisor.faults.heal();
      for (const peer of supervisor.peers) while ((await peer.status()).state !== "up") await sleep(10);
      await sleep(SETTLE_MS);
      const leader = await supervisor.leader();
      const { longestMs } = await closedLoop(supervisor, 1, async () => {
        await change(leader);
        while ((await supervisor.leader()) === leader) await sleep(1);
      });
      pauses.get(name)?.push(longestMs);
    }
  }
  for (const [name, all] of pauses)
    console.log(`${name}: median ${median(all)}, p90 ${quantile(all, 0.9).toFixed(1)} ms`);
  await supervisor.stop();
}

/** Latencies before and while a follower with a large state is replaced. */
async function replace(): Promise<void> {
  const supervisor = await Supervisor.start({ machine: durableKeyValueMap });
  const session = supervisor.session();
  const value = "x".repeat(10_000);
  for (let megabyte = 0; megabyte < Number(values.megabytes); megabyte++) {
    const fill = (at: number) => session.propose({ op: "put", key: `${megabyte}/${at}`, value }, { timeoutMs: 60_000 });
    await Promise.all(Array.from({ length: 100 }, (_, at) => fill(at)));
  }
  await Promise.all(supervisor.peers.map((peer) => peer.snapshot()));
  await openLoop(supervisor, sleep(BEFORE_MS));
  for (let run = 0; run < Number(values.runs); run++) {
    console.log(`before: ${await openLoop(supervisor, sleep(BEFORE_MS))}`);
    const leader = await supervisor.leader();
    const { id } = supervisor.peers.find((peer) => peer !== leader) as flotilla.Peer;
    console.log(`while ${id} is replaced: ${await openLoop(supervisor, supervisor.replacePeer(id))}`);
  }
  await supervisor.stop();
}

/** Throughput during a pass of scrubbing, and then for as long without one. */
async function scrub(): Promise<void> {
  const supervisor = await Supervisor.start({ machine: durableKeyValueMap });
  await closedLoop(supervisor, 64, () => sleep(3_000));
  for (let run = 0; run < Number(values.runs); run++) {
    const began = performance.now();
    const during = await closedLoop(supervisor, 64, async () => {
      const failed = (await supervisor.scrub()).findings.find(({ outcome }) => outcome !== "sound");
      if (failed !== undefined) console.log(`${failed.check} of ${failed.peer}: ${failed.error?.message}`);
    });
    const ms = performance.now() - began;
    const without = await closedLoop(supervisor, 64, () => sleep(ms));
    const [one, other] = [during, without].map(({ perSecond }) => Math.round(perSecond));
    console.log(`commands a second: ${one} during a pass of ${(ms / 1_000).toFixed(1)} s, ${other} without`);
  }
  await supervisor.stop();
}

for (const [name, part] of Object.entries({ transfer, replace, scrub })) {
  if (!values.parts.split(",").includes(name)) continue;
  await part();
  console.log(`load average after ${name}: ${loadavg()[0]}`);
}
