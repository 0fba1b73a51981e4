import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import type { Peer } from "../../../actors/peer-handle.ts";
import type { Supervisor } from "../../../actors/supervisor.ts";
import { type BenchContext, repeat } from "../bench.ts";
import { startCluster, until } from "../cluster.ts";
import type { BenchResult } from "../document.ts";
import { figures } from "../figures.ts";
import { fill, MAP_ENTRY_BYTES } from "../fill.ts";
import { closedLoop, openLoop } from "../loops.ts";
import { type Away, clusterOptions, type RecoverySetting } from "./setting.ts";

const KEYS = 1_000;
/** The number of clients while the throughput of the cluster is measured. */
const FULL_LOAD = 1_000;
const MAX_WAIT_MS = 600_000;
const LONG_TIMEOUT = { timeoutMs: 120_000 };
const NOTE =
  "A follower was stopped and starts again, or was partitioned from the others and is connected again, while clients send commands at a fixed rate in an open loop. Seconds and rates count from when the follower takes part again. The latencies are those of these clients, counted from when each command was due: with all peers, without the follower, while its thread starts, while it catches up, and afterwards.";

/** Measures how fast a returning follower catches up from the leader's log. */
export function measureCatchUp(
  context: BenchContext,
  setting: RecoverySetting,
  away: Away,
  missed: number,
): Promise<BenchResult> {
  const { bytes } = setting;
  return measureReturn(context, setting, away, {
    title: `catch-up by ${missed} entries`,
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
export function measureInstall(
  context: BenchContext,
  setting: RecoverySetting,
  away: Away,
  stateMb: number,
): Promise<BenchResult> {
  const { bytes } = setting;
  const keys = Math.max(1, Math.ceil((stateMb * 1e6) / (bytes + MAP_ENTRY_BYTES)));
  return measureReturn(context, setting, away, {
    title: `a snapshot of ${stateMb} MB`,
    parameters: { part: "install", "state MB": stateMb },
    async write(supervisor, follower) {
      await fill(context, supervisor, { keys, bytes });
      await Promise.all(supervisor.peers.filter((peer) => peer !== follower).map((peer) => peer.snapshot()));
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
interface Return {
  readonly title: string;
  readonly parameters: BenchResult["parameters"];
  /** Writes the entries that the follower will miss. */
  write(supervisor: Supervisor, follower: Peer): Promise<void>;
  /**
   * Brings the follower back and waits until it has caught up.
   * @param bringBack resolves with the time at which the follower rejoined.
   * @returns the figures.
   */
  comeBack(
    supervisor: Supervisor,
    follower: Peer,
    bringBack: () => Promise<number>,
  ): Promise<Readonly<Record<string, number>>>;
}

async function measureReturn(
  context: BenchContext,
  setting: RecoverySetting,
  away: Away,
  what: Return,
): Promise<BenchResult> {
  const { machine, durability, bytes } = setting;
  const title = `recovery: ${what.title}, ${away}, ${machine} map`;
  const runs = await repeat(context, title, setting.runs, async () => {
    await using cluster = await startCluster(context, clusterOptions(setting));
    const { supervisor } = cluster;
    // The load is half of the full cluster's maximum throughput. Two peers alone could sustain more, and the third
    // would never catch up.
    const clients = await startClients(context, supervisor, setting);
    const [all = NO_FIGURES] = await clients.alone();
    const follower = await anyFollower(supervisor);
    await beginAbsence(supervisor, follower, away);
    await what.write(supervisor, follower);
    const [without = NO_FIGURES] = await clients.alone();
    let seen: Readonly<Record<string, number>> = {};
    const [starting = NO_FIGURES, meanwhile = NO_FIGURES] = await clients.while(async (nextPhase) => {
      const from = performance.now();
      let at = from;
      const bringBack = async () => {
        await endAbsence(supervisor, follower, away);
        nextPhase();
        at = performance.now();
        return at;
      };
      seen = { ...(await what.comeBack(supervisor, follower, bringBack)), "takes part ms": at - from };
    });
    // A large state makes commands slower by itself, so the cluster is measured with all peers once more.
    await untilCaughtUp(context, supervisor, follower);
    const [afterwards = NO_FIGURES] = await clients.alone();
    return { ...seen, "others/s": clients.rate, ...compare({ all, without, starting, meanwhile, afterwards }) };
  });
  return {
    bench: "recovery",
    series: "flotilla",
    parameters: { ...what.parameters, away, machine, durability, bytes },
    figures: figures(runs),
    notes: [NOTE],
  };
}

/** Waits until a follower has applied what is committed now. @returns the last of these entries. */
async function untilCaughtUp(context: BenchContext, supervisor: Supervisor, follower: Peer): Promise<number> {
  const { commitIndex } = await (await supervisor.leader()).status();
  const hasAll = async () => (await follower.status()).lastApplied >= commitIndex;
  await until(context, `${follower.id} has caught up`, hasAll, MAX_WAIT_MS);
  return commitIndex;
}

async function anyFollower(supervisor: Supervisor): Promise<Peer> {
  const leader = await supervisor.leader();
  return supervisor.peers.find(({ id }) => id !== leader.id) ?? leader;
}

async function beginAbsence({ faults }: Supervisor, follower: Peer, away: Away): Promise<void> {
  if (away === "stopped") await follower.stop();
  else await faults.isolate(follower.id);
}

async function endAbsence({ faults }: Supervisor, follower: Peer, away: Away): Promise<void> {
  if (away === "stopped") await follower.start();
  else await faults.heal();
}

/** Waits until a peer has installed a snapshot from the leader. @returns the size of the snapshot, and the time. */
async function nextInstall(
  { signal }: BenchContext,
  supervisor: Supervisor,
  peer: Peer,
): Promise<{ readonly bytes: number; readonly at: number }> {
  for await (const event of supervisor.events({
    signal: AbortSignal.any([signal, AbortSignal.timeout(MAX_WAIT_MS)]),
  })) {
    if (event.type !== "snapshot" || event.peer !== peer.id || !event.installed) continue;
    return { bytes: event.bytes, at: performance.now() };
  }
  throw new Error(`${peer.id} got no snapshot within ${MAX_WAIT_MS / 1_000} s`);
}

/** What the other clients observe in one phase. Times are in ms. */
interface ClientFigures {
  readonly p50: number;
  readonly p99: number;
  /** The 99th percentile of the loop's own lag. */
  readonly late: number;
  readonly failures: number;
}

/** The figures of a phase that did not take place. */
const NO_FIGURES: ClientFigures = { p50: Number.NaN, p99: Number.NaN, late: Number.NaN, failures: 0 };

/** Prepares the other clients. If no rate was given, derives one from the measured throughput. */
async function startClients(
  context: BenchContext,
  supervisor: Supervisor,
  { rate, seconds, warmUpSeconds, bytes }: RecoverySetting,
) {
  const { signal } = context;
  const value = "x".repeat(bytes);
  const call = (client: number, round: number) =>
    supervisor.propose({ op: "put", key: `key${(client * 31 + round) % KEYS}`, value }, LONG_TIMEOUT);
  let chosen = rate;
  if (chosen === 0) {
    const { done, span } = await closedLoop(call, { outstanding: FULL_LOAD, seconds, warmUpSeconds, signal });
    chosen = Math.max(1, Math.round(done / span.seconds / 2));
  }
  const measure = async (during?: (nextPhase: () => void) => Promise<void>): Promise<ClientFigures[]> => {
    const { phases } = await openLoop(call, { rate: chosen, seconds, warmUpSeconds, during, signal });
    return phases.map(({ latencies, lateness, failures }) => ({
      p50: latencies.quantile(0.5),
      p99: latencies.quantile(0.99),
      late: lateness.quantile(0.99),
      failures,
    }));
  };
  await sleep(100, undefined, { signal });
  return { rate: chosen, alone: () => measure(), while: measure };
}

function compare(phases: Readonly<Record<"all" | "without" | "starting" | "meanwhile" | "afterwards", ClientFigures>>) {
  const { all, without, starting, meanwhile, afterwards } = phases;
  return {
    "others' p50 with all ms": all.p50,
    "without it p50 ms": without.p50,
    "starting p50 ms": starting.p50,
    "meanwhile p50 ms": meanwhile.p50,
    "others' p99 with all ms": all.p99,
    "without it p99 ms": without.p99,
    "starting p99 ms": starting.p99,
    "meanwhile p99 ms": meanwhile.p99,
    "p99 / with all": meanwhile.p99 / all.p99,
    "afterwards p99 ms": afterwards.p99,
    "p99 / afterwards": meanwhile.p99 / afterwards.p99,
    "loop late p99 ms": meanwhile.late,
    failed: all.failures + without.failures + starting.failures + meanwhile.failures + afterwards.failures,
  };
}
