import { Supervisor } from "../../../actors/app/supervisor.ts";
import { ownModule } from "../../../home.ts";
import type { Durability } from "../../../storage/store.ts";
import { delay, performance } from "../../../timers.ts";
import type { BenchContext, ProgressContext } from "../harness/bench.ts";
import { startCluster } from "../harness/cluster.ts";
import { type Sample, withOutcomes } from "../harness/figures.ts";
import { isolated } from "../harness/isolated.ts";
import { LONG_TIMEOUT } from "../harness/key-value.ts";
import { type ClosedLoop, closedLoop } from "../harness/loops.ts";
import { procNumber, startSpan } from "../harness/meter.ts";
import { sweep } from "../harness/rounds.ts";

const OPENED_AT_ONCE = 10_000;
/** The first snapshot may have begun before the measurement, so only a second one is certain to count in full. */
const MIN_SNAPSHOTS = 2;
const POLL_MS = 50;
const NOTE = `The accounts are a Map in the machine's "state", on three peers with the default snapshotEvery. "snapshots" is the fewest that a peer took during the measurement: below ${MIN_SNAPSHOTS}, the row may lack their cost, so raise --max-seconds. The peak is that of the whole process before the stop. A start lasts until the first query is answered.`;

interface Setting extends ClosedLoop {
  readonly durability: Durability;
  readonly maxSeconds: number;
  readonly runs: number;
}

/** Measures a machine with only `state` at each size. Each run has its own process, since a peak of memory never falls. */
export function measureAccounts(context: BenchContext, setting: Setting, sizes: readonly number[]): Promise<void> {
  const { durability, outstanding, runs } = setting;
  const rows = sizes.map((size) => ({
    parameters: { part: "accounts", size, durability, outstanding },
    notes: [NOTE],
  }));
  return sweep(context, rows, runs, ({ parameters }) =>
    isolated(context, "growth/accounts", runAccounts, setting, parameters.size),
  );
}

/** @public Imported by name in the process that `isolated` starts. */
export async function runAccounts(context: ProgressContext, setting: Setting, size: number): Promise<Sample> {
  const { signal, routing } = context;
  const { durability, outstanding, warmUp } = setting;
  const options = { machine: ownModule("tools/bench/growth/accounts-machine"), peers: 3, durability };
  await using cluster = await startCluster(context, options);
  const { supervisor } = cluster;
  const session = supervisor.session();
  for (let from = 0; from < size; from += OPENED_AT_ONCE) {
    await session.propose({ from, to: Math.min(size, from + OPENED_AT_ONCE) }, { ...LONG_TIMEOUT, signal });
  }

  let snapshots = 0;
  const during = async () => {
    snapshots = await awaitSnapshots(supervisor, setting, signal);
  };
  const pay = () => session.propose({ id: Math.floor(Math.random() * size), amount: 1 }, LONG_TIMEOUT);
  const run = await closedLoop(supervisor, pay, { outstanding, warmUp, during, signal });
  const all = cluster.incidents.take(run.incidents);
  // A leader hands over before its snapshot of a large state, so a new one is no incident here.
  const incidents = all.filter(({ kind }) => kind !== "election");
  const load = {
    "commits/s": run.applied / run.span.seconds,
    ...run.latencies.percentiles(99, 100),
    "CPU µs a command": (run.span.cpuSeconds * 1e6) / run.applied,
    "peak RSS MB": procNumber("self/status", /^VmHWM:\s+(\d+)/m) / 2 ** 10,
    "disk MB": cluster.diskMb(),
    snapshots,
    "new leaders": all.find(({ kind }) => kind === "election")?.count ?? 0,
    failed: run.failures,
  };

  const stop = await timesOf("stop", () => supervisor.stop());
  await using stack = new AsyncDisposableStack();
  const start = await timesOf("start", async () => {
    const restarted = stack.use(await Supervisor.start({ ...options, routing, directory: supervisor.directory }));
    await restarted.query(undefined, { ...LONG_TIMEOUT, signal });
  });
  return withOutcomes({ ...run, incidents }, { ...load, ...stop, ...start });
}

/**
 * Waits for `seconds`, and then until each peer has taken {@link MIN_SNAPSHOTS} or `maxSeconds` have passed in all.
 * @returns the fewest snapshots that a peer has taken meanwhile.
 */
async function awaitSnapshots(supervisor: Supervisor, setting: Setting, signal: AbortSignal): Promise<number> {
  const deadline = performance.now() + setting.maxSeconds * 1_000;
  const taken = new Map(supervisor.peers.map(({ id }) => [id, 0]));
  const fewest = () => Math.min(...taken.values());
  const events = supervisor.events({ signal });
  const count = async () => {
    for await (const event of events) {
      if (event.type === "snapshot" && !event.installed) taken.set(event.peer, (taken.get(event.peer) ?? 0) + 1);
    }
  };
  const wait = async () => {
    await delay(setting.seconds * 1_000, undefined, { signal });
    while (fewest() < MIN_SNAPSHOTS && performance.now() < deadline) await delay(POLL_MS, undefined, { signal });
    await events.return?.();
  };
  await Promise.all([count(), wait()]);
  return fewest();
}

/** The time and the CPU time of `act`, as figures. */
async function timesOf(name: string, act: () => Promise<void>): Promise<Sample["figures"]> {
  const end = startSpan();
  await act();
  const { seconds, cpuSeconds } = end();
  return { [`${name} ms`]: seconds * 1_000, [`${name} CPU ms`]: cpuSeconds * 1_000 };
}
