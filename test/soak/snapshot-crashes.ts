import { performance } from "node:perf_hooks";
import type { Peer } from "../../src/actors/app/peer-handle.ts";
import type { Supervisor } from "../../src/actors/app/supervisor.ts";
import { seededRandom } from "../../src/base/random.ts";
import { audit, Load, sleep, until } from "./load.ts";
import { loadFlotilla, runAsScript, type SoakOptions } from "./script.ts";

const CLIENTS = 4;
const PAUSE_MS = 5;
/** So small that the peers take snapshots nearly all the time. */
const SNAPSHOT_EVERY = 20;
/**
 * Further content of the state. It makes each snapshot about ten chunks long, so that crashes can happen between them.
 */
const BULK_KEYS = 40;
const BULK_BYTES = 64 << 10;
/** The part of the rounds in which a follower first falls behind, so that it needs a snapshot. */
const BEHIND_PART = 0.5;
/** The longest wait before a crash: about the time that it takes to save or install a snapshot. */
const MAX_DELAY_MS = 120;
const PATIENT = { timeoutMs: 60_000 };

/**
 * Crashes peers under load while they save snapshots, install them and compact their logs. At the end every peer must
 * have each acknowledged command once, and all states must be equal.
 */
export async function snapshotCrashes({ times, seed, dist }: SoakOptions) {
  const flotilla = await loadFlotilla(dist);
  const random = seededRandom(seed);
  const supervisor = await flotilla.Supervisor.start({
    peers: 3,
    seed,
    snapshotEvery: SNAPSHOT_EVERY,
    restart: { intensity: Number.POSITIVE_INFINITY, periodMs: 500, backoffMs: [5, 50] },
  });
  try {
    const counts = count(supervisor);
    for (let key = 0; key < BULK_KEYS; key++) {
      await supervisor.propose({ op: "put", key: `bulk${key}`, value: randomText(random) }, PATIENT);
    }
    const load = new Load(supervisor, { name: "snapshot", clients: CLIENTS, pauseMs: PAUSE_MS });
    const from = performance.now();
    let behind = 0;
    for (let round = 1; round <= times; round++) {
      // Peers that are down take no snapshots, and without a majority there are no new entries.
      await until("all peers are up", async () => {
        const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status()));
        return statuses.every(({ state }) => state === "up");
      });
      const victim = pick(supervisor.peers, random);
      // Even a short run must install a snapshot.
      if (random() < BEHIND_PART || round === 1) {
        behind++;
        await fallBehind(supervisor, victim);
        await sleep(random() * MAX_DELAY_MS);
        // Crashes the sender of the snapshot or its receiver.
        const { leader } = await victim.status();
        const sender = leader === undefined ? victim : supervisor.peer(leader);
        await (random() < 0.3 ? sender : victim).crash();
      } else {
        await sleep(random() * MAX_DELAY_MS);
        await victim.crash();
      }
      // Crashes the peer again while it restarts from what the first crash has left.
      if (random() < 0.3) {
        await sleep((random() * MAX_DELAY_MS) / 2);
        await victim.crash();
      }
    }
    const seconds = (performance.now() - from) / 1_000;
    await load.stop();
    await audit(supervisor, load.histories);
    return {
      crashes: counts.crashes,
      "followers that fell behind": behind,
      "snapshots taken": counts.taken,
      "snapshots installed": counts.installed,
      seconds: seconds.toFixed(1),
      acknowledged: load.acknowledged,
      "outcome unknown": load.unknown,
    };
  } finally {
    await supervisor.stop();
  }
}

/** Cuts a peer off until the leader has deleted its next entry from the log. */
async function fallBehind(supervisor: Supervisor, victim: Peer): Promise<void> {
  await supervisor.faults.isolate(victim.id);
  await until(`${victim.id} is too far behind for the log`, async () => {
    const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status()));
    const { lastIndex } = await victim.status();
    return statuses.some(({ id, role, firstIndex }) => {
      return id !== victim.id && role === "leader" && firstIndex > lastIndex + 1;
    });
  });
  await supervisor.faults.heal();
}

/** Counts events from now on. Throws if a peer dies by itself or is not restarted. */
function count(supervisor: Supervisor) {
  const counts = { crashes: 0, taken: 0, installed: 0 };
  const follow = async () => {
    for await (const event of supervisor.events()) {
      if (event.type === "crash") counts.crashes++;
      else if (event.type === "snapshot" && event.installed) counts.installed++;
      else if (event.type === "snapshot") counts.taken++;
      // A peer dies by itself only after an error.
      if (event.type === "crash" && !event.requested) throw new Error(`${event.peer} died`, { cause: event.error });
      if (event.type === "snapshot-failed" || event.type === "given-up") throw event.error;
    }
  };
  // An error here ends the whole run, as it should.
  void follow();
  return counts;
}

function pick(peers: readonly Peer[], random: () => number): Peer {
  const peer = peers[Math.floor(random() * peers.length)];
  if (peer === undefined) throw new Error("there are no peers");
  return peer;
}

/** A random text, so that states with different histories differ. */
function randomText(random: () => number): string {
  let text = "";
  while (text.length < BULK_BYTES) text += random().toString(36);
  return text.slice(0, BULK_BYTES);
}

await runAsScript(import.meta, 300, snapshotCrashes);
