import { setMaxListeners } from "node:events";
import type { Supervisor } from "../../actors/supervisor.ts";
import { deferred } from "../../base/deferred.ts";
import { clearInterval, delay, setInterval } from "../../timers.ts";
import { defineBench, type RunContext } from "./harness/bench.ts";
import { startCluster, until } from "./harness/cluster.ts";
import { percentilesOf } from "./harness/figures.ts";
import { Latencies, together } from "./harness/latencies.ts";
import { timed } from "./harness/meter.ts";
import { integer, option, PEERS, someOf } from "./harness/options.ts";
import { repeat } from "./harness/rounds.ts";

/** The interval between the probe commands that detect the next commit. */
const PROBE_MS = 1;
const MAX_FAILOVER_MS = 20_000;
/** The trials are split into groups, and the table shows the spread of the groups' medians. */
const MAX_GROUPS = 5;
/** The p50 of fewer trials is biased towards the fastest. */
const MIN_GROUP_SIZE = 10;
const NOTE =
  'Times are measured from the call that injects the fault until a client receives the result of a command that a new leader committed. "strike" is the part of that until the fault has taken effect: the thread has exited, its loop is paused, its links are cut, or the transfer is complete. From then on the client sends a command every millisecond. With 20 trials or more, each p50 is that of up to five groups of them; all other figures are of all trials.';

/** How a fault is injected into the leader, and how it is undone. */
interface Fault {
  inject(supervisor: Supervisor, id: string): Promise<unknown>;
  undo?(supervisor: Supervisor, id: string): Promise<void>;
}

const FAULTS = {
  // Nothing to undo: the restart policy starts the thread again.
  crash: { inject: (supervisor, id) => supervisor.peer(id).crash() },
  pause: {
    inject: (supervisor, id) => supervisor.peer(id).pause(),
    undo: (supervisor, id) => supervisor.peer(id).resume(),
  },
  partition: { inject: ({ faults }, id) => faults.isolate(id), undo: ({ faults }) => faults.heal() },
  transfer: { inject: (supervisor) => supervisor.transferLeadership() },
} satisfies Record<string, Fault>;

export const failover = defineBench({
  name: "failover",
  summary: "the time from a leader's crash, pause or partition to the next commit",
  options: {
    faults: option(
      someOf(["crash", "pause", "partition", "transfer"]),
      "the faults of the leader; also transfer, a planned handover",
      "crash,pause,partition",
    ),
    trials: option(integer(1, 1e6), "number of trials for each fault", "300", "10"),
    peers: { ...PEERS, parse: integer(3, 64) },
    electionMs: option(integer(20, 60_000), "the shortest election timeout; the longest is twice that", "150"),
  },
  async run(context, { faults, trials, peers, electionMs }) {
    for (const fault of faults) {
      await using cluster = await startCluster(context, {
        peers,
        electionMs: [electionMs, 2 * electionMs],
        heartbeatMs: Math.min(50, electionMs / 3),
        restart: { intensity: Number.POSITIVE_INFINITY, periodMs: 100, backoffMs: [10, 10] },
      });
      const parameters = { fault, peers, "election ms": `${electionMs}–${electionMs * 2}`, trials };
      const runs = Math.max(1, Math.min(MAX_GROUPS, Math.floor(trials / MIN_GROUP_SIZE)));
      let splits = 0;
      const groups = await repeat(context, { parameters, runs }, async (group) => {
        const [latencies, elections, strikes] = [new Latencies(), new Latencies(), new Latencies()];
        for (let trial = group; trial <= trials; trial += runs) {
          const { commitMs, electedMs, strikeMs, terms } = await runTrial(
            context,
            cluster.supervisor,
            FAULTS[fault],
            electionMs,
          );
          latencies.record(commitMs);
          elections.record(electedMs);
          strikes.record(strikeMs);
          if (terms > 1) splits++;
        }
        const parts = { "elected p50 ms": elections.quantile(0.5), "strike p50 ms": strikes.quantile(0.5) };
        return { latencies, figures: { ...latencies.percentiles(50), ...parts } };
      });
      // Computed over all trials: a single group has too few for these percentiles.
      const all = together(groups.map(({ latencies }) => latencies));
      const { figures, counts } = percentilesOf({ "p90 ms": all, "p99 ms": all });
      const tail = { figures: { ...figures, ...all.percentiles(100), "took more than one term": splits }, counts };
      context.report({ parameters, notes: [NOTE] }, [...groups, tail]);
    }
  },
});

/** One fault of the leader. Times are measured from the call that injects it. */
interface Trial {
  /** The time until clients see a new leader. */
  readonly electedMs: number;
  /** The time from the call that injects the fault until it takes effect. */
  readonly strikeMs: number;
  /** The time until a client receives the result of a command that a new leader committed. */
  readonly commitMs: number;
  /** How many terms it took to elect that leader. */
  readonly terms: number;
}

async function runTrial(context: RunContext, supervisor: Supervisor, fault: Fault, electionMs: number): Promise<Trial> {
  await until(context, "all peers are up and have all entries", () => isSettled(supervisor));
  // A restarted peer grants no vote for the minimum election timeout. The jitter spreads the faults evenly over the
  // heartbeat interval.
  await delay(electionMs + Math.random() * 100, undefined, { signal: context.signal });
  const { id } = await supervisor.leader();
  const { currentTerm } = await supervisor.peer(id).status();
  const from = performance.now();
  const strikeMs = await timed(() => fault.inject(supervisor, id));
  try {
    return { ...(await nextCommit(supervisor, id, currentTerm, from)), strikeMs };
  } finally {
    await fault.undo?.(supervisor, id);
  }
}

/** Whether all peers are up, follow the same leader, and have applied every committed entry. */
async function isSettled({ peers }: Supervisor): Promise<boolean> {
  const statuses = await Promise.all(peers.map((peer) => peer.status()));
  const leaders = new Set(statuses.map(({ leader }) => leader));
  const most = Math.max(...statuses.map(({ commitIndex }) => commitIndex));
  const areCurrent = statuses.every(({ state, lastApplied }) => state === "up" && lastApplied >= most);
  return areCurrent && leaders.size === 1 && !leaders.has(undefined);
}

/**
 * Proposes commands until one is committed in a term later than `term`.
 * @param from when the fault of `oldLeader` was injected.
 */
function nextCommit(supervisor: Supervisor, oldLeader: string, term: number, from: number) {
  const { promise, resolve, reject } = deferred<Omit<Trial, "strikeMs">>();
  const probing = new AbortController();
  // Every command listens to this signal.
  setMaxListeners(0, probing.signal);
  let electedMs: number | undefined;
  const lookForLeader = async () => {
    for (const peer of supervisor.peers.filter(({ id }) => id !== oldLeader)) {
      const { role, currentTerm } = await peer.status();
      if (role === "leader" && currentTerm > term) electedMs ??= performance.now() - from;
    }
  };
  const probe = async () => {
    if (electedMs === undefined) lookForLeader().catch(reject);
    if (performance.now() - from > MAX_FAILOVER_MS)
      reject(new Error(`nothing was committed for ${MAX_FAILOVER_MS} ms`));
    const options = { timeoutMs: MAX_FAILOVER_MS, signal: probing.signal };
    const done = await supervisor.propose({ op: "put", key: "failover", value: 1 }, options).catch(() => undefined);
    // Results of commands that the old leader committed may arrive late.
    if (done === undefined || done.term <= term) return;
    const commitMs = performance.now() - from;
    resolve({ electedMs: electedMs ?? commitMs, commitMs, terms: done.term - term });
  };
  const timer = setInterval(probe, PROBE_MS);
  void probe();
  return promise.finally(() => {
    clearInterval(timer);
    probing.abort();
  });
}
