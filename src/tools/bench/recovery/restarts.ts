import type { Peer } from "../../../actors/app/peer-handle.ts";
import type { Supervisor } from "../../../actors/app/supervisor.ts";
import type { ClusterEvents } from "../../../cluster/monitoring/event-feed.ts";
import { performance } from "../../../timers.ts";
import type { BenchContext, ProgressContext } from "../harness/bench.ts";
import { anyFollower, snapshotAll, until } from "../harness/cluster.ts";
import { isolated } from "../harness/isolated.ts";
import { type Filling, fill, KEYS } from "../harness/key-value.ts";
import { type Rounds, repeat, reportRow } from "../harness/rounds.ts";
import { MAX_WAIT_MS, type Setting, startRecoverable } from "./setting.ts";

/** Values in the log are small, since that part measures the number of entries. */
const LOG_VALUE_BYTES = 16;
const NOTE =
  "A follower's thread is killed. Times count from its exit until its next thread takes part (votes and acknowledges entries), and until that has applied all committed entries.";

/**
 * Measures restarts of a peer at each size. "log" restarts without a snapshot, and "state" from a snapshot and an empty
 * log.
 */
export async function measureRestarts(context: BenchContext, setting: Setting, part: "log" | "state"): Promise<void> {
  const { machine, durability, runs } = setting;
  const isLog = part === "log";
  for (const size of (isLog ? setting.entries : setting.keys).toSorted((a, b) => a - b)) {
    context.progress(`${part} grows to ${size}, ${machine} map`);
    const data = isLog
      ? { entries: size, keys: KEYS, bytes: LOG_VALUE_BYTES }
      : { entries: 0, keys: size, bytes: setting.bytes };
    const rounds = { parameters: { part, machine, durability, ...data }, notes: [NOTE], runs };
    const filling = { ...data, commands: size };
    await reportRow(context, rounds, isolated(context, "recovery/restarts", runRestarts, setting, filling, rounds));
  }
}

/** @public Imported by name in the process that `isolated` starts. */
export async function runRestarts(context: ProgressContext, setting: Setting, filling: Filling, rounds: Rounds) {
  await using cluster = await startRecoverable(context, setting);
  const { supervisor } = cluster;
  await fill(context, supervisor, filling);
  if (rounds.parameters["part"] === "state") await snapshotAll(supervisor.peers);
  return await repeat(context, rounds, async () => {
    const follower = await anyFollower(supervisor);
    const times = await restart(context, supervisor, follower);
    const { logBytes } = await follower.status();
    const figures = { ...times, "log MB": logBytes / 1e6, "RSS MB": process.memoryUsage.rss() / 2 ** 20 };
    return { figures, incidents: cluster.incidents.take() };
  });
}

/** Kills a peer and waits until it has recovered. */
async function restart(context: ProgressContext, supervisor: Supervisor, peer: Peer) {
  const { commitIndex, incarnation } = await peer.status();
  const controller = new AbortController();
  const events = supervisor.events({ signal: AbortSignal.any([context.signal, controller.signal]) });
  try {
    await peer.crash();
    const from = performance.now();
    const takesPartMs = (await nextUp(events, peer)) - from;
    const hasAll = async () => {
      const status = await peer.status();
      return status.incarnation > incarnation && status.lastApplied >= commitIndex;
    };
    await until(context, `${peer.id} has applied all`, hasAll, MAX_WAIT_MS);
    return { "takes part ms": takesPartMs, "applied all ms": performance.now() - from };
  } finally {
    controller.abort();
  }
}

/** Waits until the peer is up again. @returns the time at which it came up. */
async function nextUp(events: ClusterEvents, { id }: Peer): Promise<number> {
  for await (const event of events) {
    if (!("peer" in event) || event.peer !== id) continue;
    if (event.type === "given-up") throw event.error;
    if (event.type === "wedged") break;
    if (event.type === "up") return performance.now();
  }
  throw new Error(`${id} did not come up`);
}
