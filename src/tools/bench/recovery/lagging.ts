import type { Peer } from "../../../actors/app/peer-handle.ts";
import type { Supervisor } from "../../../actors/app/supervisor.ts";
import { sum } from "../../../base/quantiles.ts";
import { delay, performance, timeoutSignal } from "../../../timers.ts";
import { type BenchContext, type Row, Unmeasurable } from "../harness/bench.ts";
import { anyFollower, snapshotAll, until } from "../harness/cluster.ts";
import { percentilesOf, type Sample } from "../harness/figures.ts";
import { fill, KEYS, keysIn, LONG_TIMEOUT, puts } from "../harness/key-value.ts";
import { closedLoop, type OpenLoopRun, openLoop } from "../harness/loops.ts";
import { measure } from "../harness/rounds.ts";
import { FULL_LOAD, MAX_WAIT_MS, type Setting, startRecoverable } from "./setting.ts";

const NOTE =
  "A follower was stopped and starts again, or was partitioned from the others and is connected again, while clients send commands at a fixed rate in an open loop. Seconds and rates count from when the follower takes part again. The latencies are those of these clients, counted from when each command was due: with all peers, without the follower, while its thread starts, while it catches up, and afterwards.";

/** Why a follower is unavailable: its thread was stopped, or it is partitioned from the others. */
type Away = Setting["away"][number];

/** Measures how fast a returning follower catches up from the leader's log. */
export function measureCatchUp(context: BenchContext, setting: Setting, away: Away): Promise<void> {
  const { bytes, missed } = setting;
  return measureReturn(context, setting, away, {
    parameters: { part: "catch-up", missed },
    write: (supervisor) => fill(context, supervisor, { keys: KEYS, bytes, commands: missed }),
    async comeBack(supervisor, follower, bringBack) {
      const { lastIndex } = await follower.status();
      const from = await bringBack();
      const { lastApplied } = await follower.status();
      const commitIndex = await untilCaughtUp(context, supervisor, follower);
      const seconds = (performance.now() - from) / 1_000;
      // The follower may have applied some entries before it reported that it is up.
      const entries = commitIndex - Math.max(lastIndex, lastApplied);
      return { "entries/s": entries / seconds, "MB/s": (entries * bytes) / 1e6 / seconds, seconds };
    },
  });
}

/** Measures how fast a returning follower installs the leader's snapshot, after the leader has compacted its log. */
export function measureInstall(context: BenchContext, setting: Setting, away: Away): Promise<void> {
  const { bytes, stateMb } = setting;
  return measureReturn(context, setting, away, {
    parameters: { part: "install", "state MB": stateMb },
    async write(supervisor, follower) {
      await fill(context, supervisor, { keys: keysIn(stateMb, bytes), bytes });
      await snapshotAll(supervisor.peers.filter((peer) => peer !== follower));
    },
    async comeBack(supervisor, follower, bringBack) {
      const [installed, from] = await Promise.all([nextInstall(context, supervisor, follower), bringBack()]);
      const size = installed.bytes / 1e6;
      const seconds = Math.max(0, installed.at - from) / 1_000;
      return { "MB/s": size / seconds, "snapshot MB": size, seconds };
    },
  });
}

/** What a follower misses while it is away, and how its return is measured. */
interface Return extends Row {
  /** Writes the entries that the follower will miss. */
  write(supervisor: Supervisor, follower: Peer): Promise<void>;
  /**
   * Brings the follower back and waits until it has caught up.
   * @param bringBack resolves with the time at which the follower rejoined.
   * @returns the figures.
   */
  comeBack(supervisor: Supervisor, follower: Peer, bringBack: () => Promise<number>): Promise<Sample["figures"]>;
}

function measureReturn(context: BenchContext, setting: Setting, away: Away, scenario: Return): Promise<void> {
  const { machine, durability, bytes, seconds, warmUp, runs } = setting;
  const times = { seconds, warmUp, signal: context.signal };
  const parameters = { ...scenario.parameters, away, machine, durability, bytes };
  return measure(context, { parameters, notes: [NOTE], runs }, async () => {
    await using cluster = await startRecoverable(context, setting);
    const { supervisor } = cluster;
    const put = puts(supervisor, bytes, { options: LONG_TIMEOUT });
    // The default is half of the full cluster's maximum throughput. Two peers alone could sustain more, and the third
    // would never catch up.
    const full =
      setting.rate === 0 ? await closedLoop(supervisor, put, { ...times, outstanding: FULL_LOAD }) : undefined;
    const rate = full === undefined ? setting.rate : Math.max(1, Math.round(full.done / full.span.seconds / 2));
    if (Number.isNaN(rate)) throw new Unmeasurable("calls timed out under full load: choose a load with --rate");
    await delay(100, undefined, { signal: context.signal });
    const all = await openLoop(supervisor, put, { ...times, rate });
    const follower = await anyFollower(supervisor);
    await (away === "stopped" ? follower.stop() : supervisor.faults.isolate(follower.id));
    await scenario.write(supervisor, follower);
    const without = await openLoop(supervisor, put, { ...times, rate });
    let seen: Sample["figures"] = {};
    const during = async (nextPhase: () => void) => {
      const from = performance.now();
      let at = from;
      const bringBack = async () => {
        await (away === "stopped" ? follower.start() : supervisor.faults.heal());
        nextPhase();
        at = performance.now();
        return at;
      };
      seen = { ...(await scenario.comeBack(supervisor, follower, bringBack)), "takes part ms": at - from };
    };
    const returning = await openLoop(supervisor, put, { ...times, rate, during });
    // A large state makes commands slower by itself, so the cluster is measured with all peers once more.
    await untilCaughtUp(context, supervisor, follower);
    const afterwards = await openLoop(supervisor, put, { ...times, rate });
    const clients = clientSample({ all, without, returning, afterwards });
    const incidents = cluster.incidents.take([all, without, returning, afterwards].flatMap((run) => run.incidents));
    return { ...clients, incidents, figures: { ...seen, "others/s": rate, ...clients.figures } };
  });
}

/** Waits until a follower has applied what is committed now. @returns the last of these entries. */
async function untilCaughtUp(context: BenchContext, supervisor: Supervisor, follower: Peer): Promise<number> {
  const { commitIndex } = await (await supervisor.leader()).status();
  const hasAll = async () => (await follower.status()).lastApplied >= commitIndex;
  await until(context, `${follower.id} has caught up`, hasAll, MAX_WAIT_MS);
  return commitIndex;
}

/** Waits until a peer has installed a snapshot from the leader. @returns the size of the snapshot, and the time. */
async function nextInstall(
  { signal }: BenchContext,
  supervisor: Supervisor,
  peer: Peer,
): Promise<{ readonly bytes: number; readonly at: number }> {
  for await (const event of supervisor.events({
    signal: AbortSignal.any([signal, timeoutSignal(MAX_WAIT_MS)]),
  })) {
    if (event.type !== "snapshot" || event.peer !== peer.id || !event.installed) continue;
    return { bytes: event.bytes, at: performance.now() };
  }
  throw new Error(`${peer.id} got no snapshot within ${MAX_WAIT_MS / 1_000} s`);
}

/** What the other clients have observed. */
function clientSample(runs: Record<"all" | "without" | "returning" | "afterwards", OpenLoopRun>): Sample {
  const { all, without, returning, afterwards } = runs;
  const [starting, meanwhile] = returning.phases;
  const percentile = (percent: number) => ({
    [`others' p${percent} with all ms`]: all.latencies,
    [`without it p${percent} ms`]: without.latencies,
    [`starting p${percent} ms`]: starting?.latencies,
    [`meanwhile p${percent} ms`]: meanwhile?.latencies,
  });
  const { figures, counts } = percentilesOf({
    ...percentile(50),
    ...percentile(99),
    "afterwards p99 ms": afterwards.latencies,
    "loop late p99 ms": meanwhile?.lateness,
  });
  const relativeTo = ({ latencies }: OpenLoopRun) =>
    (figures["meanwhile p99 ms"] ?? Number.NaN) / latencies.quantile(0.99);
  const fewestWith = ({ latencies }: OpenLoopRun) => Math.min(latencies.count, meanwhile?.latencies.count ?? 0);
  return {
    figures: {
      ...figures,
      "p99 / with all": relativeTo(all),
      "p99 / afterwards": relativeTo(afterwards),
      failed: sum(Object.values(runs).map(({ failures }) => failures)),
    },
    counts: { ...counts, "p99 / with all": fewestWith(all), "p99 / afterwards": fewestWith(afterwards) },
  };
}
