import { setMaxListeners } from "node:events";
import { messageOf } from "../../base/errors/thrown.ts";
import { type Random, seededRandom } from "../../base/random.ts";
import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";
import type { SupervisorOptions } from "../../cluster/options/supervisor-options.ts";
import { integer } from "../text/parsers.ts";
import { type AnyCluster, type AnySupervisor, startAnyCluster } from "./harness/any-cluster.ts";
import { defineBench, type ProgressContext, type RunContext, Unmeasurable } from "./harness/bench.ts";
import { clockOf, wait } from "./harness/clock.ts";
import { until } from "./harness/cluster.ts";
import {
  applyConditions,
  CONDITION_OPTIONS,
  type Conditions,
  conditionsOf,
  hasFaults,
  rowUnder,
} from "./harness/conditions.ts";
import { percentilesOf } from "./harness/figures.ts";
import { type MapKind, mapOptions } from "./harness/key-value.ts";
import { Latencies, together } from "./harness/latencies.ts";
import { requireLeader } from "./harness/leader.ts";
import { timed } from "./harness/meter.ts";
import { combinations, listOf, option, PEER_COUNTS, someOf } from "./harness/options.ts";
import { PEER_FAULTS, type PeerFault } from "./harness/peer-faults.ts";
import { type Rounds, repeat, reportRow } from "./harness/rounds.ts";
import { isMachineError } from "./harness/tally.ts";
import { VIRTUAL_OPTIONS, type VirtualValues, virtualRow } from "./harness/virtual.ts";
import { type OwnCalls, withOwnCalls } from "./own-machine/calls.ts";
import { ANY_MACHINE, MODULE_OPTIONS, nameOf, type OwnMachine, ownMachineOf } from "./own-machine/modules.ts";

/** The interval between the probe commands that detect the next commit. */
const PROBE_MS = 1;
const MAX_FAILOVER_MS = 20_000;
/** The trials are split into groups, and the table shows the spread of the groups' medians. */
const MAX_GROUPS = 5;
/** The p50 of fewer trials is biased towards the fastest. */
const MIN_GROUP_SIZE = 10;
/** A majority must be left without the leader. */
const CLUSTER_SIZES = listOf(integer(3, 64));
const NOTE =
  'Times are measured from the call that injects the fault until a client receives the result of a command that a new leader committed. "strike" is the part of that until the fault has taken effect: the thread has exited, its loop is paused, its links are cut, or the transfer is complete. From then on the client sends a command every millisecond; with your own state machine, one command as soon as there is a new leader. With 20 trials or more, "p50 of groups" is the median of up to five groups of them, which shows the spread. All other figures pool all trials.';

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
    peers: { ...PEER_COUNTS, parse: CLUSTER_SIZES },
    electionMs: option(integer(20, 60_000), "the shortest election timeout; the longest is twice that", "150"),
    machine: { ...ANY_MACHINE, default: "memory" },
    ...MODULE_OPTIONS,
    ...CONDITION_OPTIONS,
    ...VIRTUAL_OPTIONS,
  },
  async run(context, { faults, trials, electionMs, machine: named, ...values }, specified) {
    const machines: Setting["machine"][] = typeof named === "string" ? [ownMachineOf(named, values, specified)] : named;
    const runs = Math.max(1, Math.min(MAX_GROUPS, Math.floor(trials / MIN_GROUP_SIZE)));
    const lists = {
      machine: machines,
      fault: faults,
      peers: values.peers,
      conditions: conditionsOf(values, specified),
    };
    for (const { machine, fault, peers, conditions } of combinations(lists)) {
      const name = specified.has("machine") && { machine: nameOf(machine) };
      const parameters = { fault, peers, "election ms": `${electionMs}–${electionMs * 2}`, trials, ...name };
      const row = virtualRow(values, rowUnder(conditions, { parameters, notes: [NOTE] }));
      const setting = {
        parameters: row.parameters,
        conditions,
        runs,
        machine,
        fault: PEER_FAULTS[fault],
        trials,
        peers,
        electionMs,
        virtual: values.virtual,
        seed: values.seed,
      };
      const run = (context: ProgressContext, own?: OwnCalls) => runTrials(context, { ...setting, own });
      const samples = typeof machine === "string" ? run(context) : withOwnCalls(context, machine, run);
      await reportRow(context, row, samples);
    }
  },
});

interface Setting extends Rounds, VirtualValues, Readonly<Record<"trials" | "peers" | "electionMs", number>> {
  readonly machine: MapKind | OwnMachine;
  readonly own: OwnCalls | undefined;
  readonly conditions: Conditions;
  readonly fault: PeerFault;
}

async function runTrials(context: ProgressContext, setting: Setting) {
  const { machine, own, trials, runs, peers, electionMs } = setting;
  const options: SupervisorOptions = {
    peers,
    electionMs: [electionMs, 2 * electionMs],
    heartbeatMs: Math.min(50, electionMs / 3),
    restart: { intensity: Number.POSITIVE_INFINITY, periodMs: 100, backoffMs: [10, 10] },
    ...(typeof machine === "string" ? mapOptions(machine) : { machine: own?.machine }),
  };
  await using cluster = await startAnyCluster(context, options, setting);
  await own?.fill(cluster);
  // Otherwise each restart would apply those commands again. A failure is reported as an incident.
  if (own) await Promise.allSettled(cluster.supervisor.peers.map((peer) => peer.snapshot()));
  await applyConditions(cluster.supervisor, setting.conditions);
  if (hasFaults(setting.conditions)) {
    // A leader that these faults cut off steps down within two of the longest election timeouts.
    await wait(clockOf(cluster.supervisor), 4 * electionMs, context.signal);
    await requireLeader(cluster.supervisor, context.signal);
  }
  const random = seededRandom(setting.seed);
  const [elections, strikes] = [new Latencies(), new Latencies()];
  const thrown: string[] = [];
  let splits = 0;
  const groups = await repeat(context, setting, async (group) => {
    const latencies = new Latencies();
    for (let trial = group; trial <= trials; trial += runs) {
      const { commitMs, electedMs, strikeMs, terms, error } = await runTrial(context, cluster, setting, random);
      latencies.record(commitMs);
      elections.record(electedMs);
      strikes.record(strikeMs);
      if (terms > 1) splits++;
      if (error !== undefined) thrown.push(error);
    }
    return latencies;
  }).catch((error: unknown) => {
    context.signal.throwIfAborted();
    throw new Unmeasurable(messageOf(error), cluster.incidents.take());
  });
  // A single group has too few trials for the higher percentiles.
  const latencies = together(groups);
  const figures = {
    ...latencies.percentiles(50, 90, 99, 100),
    "elected p50 ms": elections.quantile(0.5),
    "strike p50 ms": strikes.quantile(0.5),
    "took more than one term": splits,
  };
  const spread = runs > 1 ? groups.map((group) => percentilesOf({ "p50 of groups ms": group })) : [];
  const incidents = cluster.incidents.take();
  return [...spread, { figures, latencies, threw: thrown.length, firstThrown: thrown[0], incidents }];
}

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
  /** What the state machine threw for that command, as text. */
  readonly error: string | undefined;
}

async function runTrial(context: RunContext, cluster: AnyCluster, setting: Setting, random: Random): Promise<Trial> {
  const { signal } = context;
  const { supervisor, incidents } = cluster;
  const { fault, electionMs, own } = setting;
  const clock = clockOf(supervisor);
  await until({ signal, clock }, "all peers are up and have all entries", () => isSettled(supervisor));
  // A restarted peer grants no vote for the minimum election timeout. The jitter spreads the faults evenly over the
  // heartbeat interval.
  await wait(clock, electionMs + random() * 100, signal);
  const { id } = await supervisor.leader({ signal, timeoutMs: MAX_FAILOVER_MS });
  const { currentTerm } = await supervisor.peer(id).status();
  incidents.isElectionPlanned = true;
  const events = supervisor.events();
  const from = clock.now();
  const strikeMs = await timed(() => fault.inject(supervisor, id), clock);
  try {
    return { ...(await nextCommit(context, cluster, { term: currentTerm, from, events }, own)), strikeMs };
  } finally {
    await events.return?.();
    await fault.undo?.(supervisor, id);
  }
}

/** Whether all peers are up, follow the same leader, and have applied every committed entry. */
async function isSettled({ peers }: AnySupervisor): Promise<boolean> {
  const statuses = await Promise.all(peers.map((peer) => peer.status()));
  if (statuses.some(({ state }) => state === "given-up")) throw new Error("a peer is no longer restarted");
  const leaders = new Set(statuses.map(({ leader }) => leader));
  const most = Math.max(...statuses.map(({ commitIndex }) => commitIndex));
  const areCurrent = statuses.every(({ state, lastApplied }) => state === "up" && lastApplied >= most);
  return areCurrent && leaders.size === 1 && !leaders.has(undefined);
}

/** The leader's fault was injected in `term`, at the time `from`. `events` are those since then. */
type Loss = Readonly<{ term: number; from: number; events: AsyncIterable<ClusterEvent> }>;

/** Proposes commands until one is committed in a later term. */
function nextCommit({ signal }: RunContext, cluster: AnyCluster, { term, from, events }: Loss, own?: OwnCalls) {
  const { supervisor } = cluster;
  const clock = clockOf(supervisor);
  const { promise, resolve, reject } = Promise.withResolvers<Omit<Trial, "strikeMs">>();
  const probing = new AbortController();
  // Every command listens to this signal.
  setMaxListeners(0, probing.signal);
  let electedMs: number | undefined;
  const options = { timeoutMs: MAX_FAILOVER_MS, signal: probing.signal };
  const onCommit = (newTerm: number, error?: string) => {
    const commitMs = clock.now() - from;
    resolve({ electedMs: electedMs ?? commitMs, commitMs, terms: newTerm - term, error });
  };
  // The user's commands may be slow, and a queue of them would delay the first result. Each new leader gets one.
  const onLeader = async (id: string, newTerm: number) => {
    electedMs ??= clock.now() - from;
    await own?.propose(supervisor.peer(id), options).then(
      () => onCommit(newTerm),
      // A command for which the state machine throws was committed too.
      (error: unknown) => isMachineError(error) && onCommit(newTerm, String(error)),
    );
  };
  const followLeaders = async () => {
    for await (const event of events) {
      if (event.type === "leader" && event.term > term) onLeader(event.peer, event.term).catch(reject);
    }
  };
  let cancelProbe = () => {};
  const probe = async () => {
    cancelProbe = clock.after(PROBE_MS, probe);
    if (signal.aborted) reject(signal.reason);
    if (clock.now() - from > MAX_FAILOVER_MS)
      reject(new Error(`no leader committed a command for ${MAX_FAILOVER_MS} ms`));
    if (own) return;
    const done = await supervisor.propose({ op: "put", key: "failover", value: 1 }, options).catch(() => undefined);
    // Results of commands that the old leader committed may arrive late.
    if (done !== undefined && done.term > term) onCommit(done.term);
  };
  followLeaders().catch(reject);
  void probe();
  return promise.finally(() => {
    cancelProbe();
    probing.abort();
  });
}
