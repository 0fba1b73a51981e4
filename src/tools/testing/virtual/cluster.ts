import type { ScriptedFaults } from "../../../actors/app/fault-control.ts";
import { takingHandles } from "../../../actors/app/fault-options.ts";
import { type ChangeOptions, parseId } from "../../../actors/app/membership-options.ts";
import { Peer } from "../../../actors/app/peer-handle.ts";
import { collectMetrics } from "../../../actors/app/peer-metrics.ts";
import type { Counters } from "../../../actors/transport/network.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import type { PeerRef } from "../../../base/options/peer-ref.ts";
import { sleep } from "../../../base/time/clock.ts";
import { virtualClocks } from "../../../base/time/cluster-clocks.ts";
import type { Outcome } from "../../../base/time/outcome.ts";
import { BaseEngine } from "../../../cluster/client/base-engine.ts";
import type { LeaderOptions, QueryOptions } from "../../../cluster/client/call-options.ts";
import { findPeer } from "../../../cluster/client/client.ts";
import type { Health, HealthOptions } from "../../../cluster/monitoring/health-report.ts";
import type { Metric } from "../../../cluster/monitoring/metrics.ts";
import type { PeerId } from "../../../raft/message.ts";
import { clusterEnding } from "../cluster-ending.ts";
import { inspectShort } from "../inspect-short.ts";
import { LabError } from "../lab-error.ts";
import { labHelpers } from "../lab-helpers.ts";
import { describeOutage } from "../outage.ts";
import { type RedeployOptions, redeployer } from "../redeploy.ts";
import type { ClusterClock, SimulatedCluster, SimulatedClusterOptions } from "../simulated-cluster.ts";
import { Violation } from "../simulator/checks/violation.ts";
import type { Release } from "../simulator/release.ts";
import { ClusterWatch } from "../watch.ts";
import { ClockRuns } from "./clock-runs.ts";
import { LACKING_METHODS } from "./lacking-methods.ts";
import { Looks } from "./looks.ts";
import { parseMachine } from "./machine.ts";
import { type ClusterSettings, settingsOf } from "./settings.ts";
import { SimulatedPeers } from "./simulated-peers.ts";

/** How much longer `advance` may take, so that the commands of the alarms that have just rung are applied. */
const RINGING_MS = 1_000;

/** Implements `simulateCluster`. */
export async function startCluster(options: SimulatedClusterOptions): Promise<SimulatedCluster> {
  const cluster = new VirtualCluster(await settingsOf(options));
  try {
    await Promise.all(cluster.peers.map((peer) => peer.start()));
  } catch (error) {
    await cluster.stop().catch(() => {});
    throw error;
  }
  return Object.assign(cluster, cluster.helpers(), LACKING_METHODS);
}

/** The calls of a simulated cluster, but for the lab's helpers. */
class VirtualCluster extends BaseEngine {
  readonly seed: number;
  readonly cluster: string;
  readonly peers: readonly Peer[];
  readonly faults: ScriptedFaults;
  readonly clock: ClusterClock;
  readonly #backend: SimulatedPeers;
  readonly #watch: ClusterWatch;
  readonly #ending: ReturnType<typeof clusterEnding>;
  readonly #looks: Looks;
  readonly #redeploy: ReturnType<typeof redeployer>;

  constructor(settings: ClusterSettings) {
    const { seed } = settings;
    const backend = new SimulatedPeers(settings, {
      onViolation: (violation) => this.#watch.fail(failureOf(violation)),
      onThrown: (error) => this.#watch.onThrown(error),
    });
    super(backend.client);
    const { time, awaited } = backend;
    this.#backend = backend;
    this.seed = seed;
    this.cluster = backend.id;
    this.faults = takingHandles(backend.faults());
    this.#looks = new Looks(time.clock);
    this.peers = settings.peers.map((id) => this.#handleOf(id));
    for (const peer of this.peers) virtualClocks.set(peer, time.clock);
    backend.client.proposer.explainTimeout = () => `${this.#describeOutage()} The seed is ${seed}.`;
    const runs = new ClockRuns(time, seed, () => awaited.check());
    this.clock = {
      run: (code) =>
        runs.run(code).then((result) => {
          // The code under test may catch every error, as a client that retries does.
          this.#watch.onAllIgnored();
          return result;
        }),
      now: time.clock.wall,
      advance: async (ms) => {
        if (!(typeof ms === "number" && ms >= 0 && Number.isSafeInteger(Math.ceil(time.clock.wall() + ms)))) {
          throw invalidOption("ms", "a finite number of milliseconds, 0 or more", ms);
        }
        const ended = new AbortController();
        await awaited
          .hold<void>(({ resolve }) => sleep(time.clock, ms, ended.signal).then(() => runs.afterDueTimers(resolve)))
          .finally(() => ended.abort());
        for (let waited = 0; waited < RINGING_MS && backend.client.isRinging; waited++) await sleep(time.clock, 1);
        this.#watch.check();
      },
    };
    // The world's checker compares the results.
    this.#watch = new ClusterWatch(settings.restart !== false, false, {
      clock: time.clock,
      postscript: `The seed is ${seed}. To repeat the run, set FLOTILLA_SEED=${seed}, or pass it as the option seed.`,
    });
    this.#redeploy = redeployer(this.#watch, {
      client: backend.client,
      parse: parseMachine,
      stopPeers: (kill) => backend.deploys.stopPeers(kill),
      // The world's checker compares the results. So the watch only has to await the replay of the new machine.
      async startPeers(machine, terms) {
        const previous = await backend.deploys.startPeers(machine, terms);
        return { previous, isSameCode: previous !== undefined, checksReplay: true };
      },
      async runPrevious(previous: Release) {
        return { obstacle: await backend.deploys.runPrevious(previous), isSameCode: true, checksReplay: true };
      },
    });
    const following = this.#watch.follow(this.events({ maxUnread: Number.POSITIVE_INFINITY }));
    this.#ending = clusterEnding(this.#watch, this, async () => {
      backend.checkAtEnd();
      await backend.client.stop(new RaftError("ERR_STOPPED", "the supervisor was stopped"));
      await following;
    });
  }

  peer(id: PeerRef): Peer {
    return findPeer(this.peers, id);
  }

  async leader(options: LeaderOptions = {}): Promise<Peer> {
    const { client, awaited } = this.#backend;
    const wait = ({ resolve, reject }: Outcome<PeerId>) => client.leader(options).then(resolve, reject);
    return this.peer(await this.#looks.take("leader", () => awaited.hold(wait)));
  }

  async transferLeadership(to?: PeerRef, options: ChangeOptions = {}): Promise<Peer> {
    const id = to === undefined ? undefined : parseId("to", to);
    return this.peer(await this.#backend.transferLeadership(id, options));
  }

  snapshot(options: ChangeOptions = {}): Promise<number> {
    return this.#backend.snapshotCluster(options);
  }

  /** @returns this cluster, which has the lab's helpers by now. */
  async redeploy<Next>(machine: unknown, options?: RedeployOptions): Promise<Next> {
    await this.#redeploy(machine, options);
    return this as unknown as Next;
  }

  counters(): Promise<Counters> {
    return this.#looks.take("counters", () => this.#backend.counters());
  }

  override metrics(): Promise<readonly Metric[]> {
    const backend = this.#backend;
    return this.#looks.take("metrics", () => {
      const statuses = this.peers.map(({ id }) => backend.status(id));
      return collectMetrics({ ...this.metricSources(), network: backend.counters(), statuses });
    });
  }

  async health(options: HealthOptions = {}): Promise<Health> {
    const backend = this.#backend;
    const condition = async () => {
      const peers = this.peers.map(({ id }) => backend.status(id));
      return { ...this.incidents(), peers, lagging: backend.lag.lagging(), unseen: [] };
    };
    const health = await this.#looks.take("health", () => this.checkHealth(options, condition, backend.time.clock));
    this.#watch.check();
    return health;
  }

  stop(): Promise<void> {
    return this.#ending.stop();
  }

  override [Symbol.asyncDispose](): Promise<void> {
    return this.#ending[Symbol.asyncDispose]();
  }

  #describeOutage(): string {
    const backend = this.#backend;
    const peers = this.peers.map(({ id }) => backend.status(id));
    return describeOutage({ peers, faults: backend.faultsInForce() }, (from, to) => backend.isBlocked(from, to));
  }

  /** The lab's helpers, to be assigned to the cluster. */
  helpers() {
    const backend = this.#backend;
    const helpers = labHelpers(
      {
        peers: this.peers,
        faults: this.faults,
        peer: (id) => this.peer(id),
        counters: async () => backend.counters(),
        status: (id) => backend.status(id),
      },
      this.#watch,
      backend.connected,
      () => this.#describeOutage(),
    );
    const look =
      <Arguments extends unknown[], Seen>(read: (...values: Arguments) => Promise<Seen>) =>
      (...values: Arguments) =>
        this.#looks.take(`${read.name} ${inspectShort(values)}`, () => read(...values));
    return {
      ...helpers,
      checkOneLeader: look(helpers.checkOneLeader),
      checkNoLeader: look(helpers.checkNoLeader),
      checkTerms: look(helpers.checkTerms),
      committed: look(helpers.committed),
      appliedBy: look(helpers.appliedBy),
      rpcCount: look(helpers.rpcCount),
      totals: look(helpers.totals),
    };
  }

  #handleOf(id: PeerId): Peer {
    const backend = this.#backend;
    const looks = this.#looks;
    const query = (query: unknown, options: QueryOptions = {}) => {
      const ask = () => backend.query(query, options, id);
      return options?.consistency === "local" ? looks.take(`${id} ${inspectShort(query)}`, ask) : ask();
    };
    return Object.assign(new Peer(id, backend), { query, status: () => looks.take(id, () => backend.status(id)) });
  }
}

/** The message of a violation begins with what differs. */
function failureOf(violation: unknown): LabError {
  const message =
    violation instanceof Violation ? `${violation.message}\nCheck: ${violation.check}.` : messageOf(violation);
  return new LabError(message, { cause: violation });
}
