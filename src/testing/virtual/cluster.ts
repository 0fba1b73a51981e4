import type { Faults } from "../../actors/fault-control.ts";
import { Peer } from "../../actors/peer-handle.ts";
import type { Counters } from "../../actors/transport/network.ts";
import { sleep } from "../../base/clock.ts";
import { RaftError } from "../../base/errors.ts";
import { invalidOption } from "../../base/invalid-option.ts";
import { lenientOptions } from "../../base/option-names.ts";
import { messageOf } from "../../base/thrown.ts";
import { BaseEngine } from "../../client/base-engine.ts";
import { findPeer } from "../../client/client.ts";
import type { PeerId } from "../../raft/message.ts";
import { virtualClocks } from "../cluster-clocks.ts";
import { LabError } from "../lab-error.ts";
import { labHelpers } from "../lab-helpers.ts";
import type { ClusterClock, SimulatedCluster, SimulatedClusterOptions } from "../simulated-cluster.ts";
import { Violation } from "../simulator/checks/violation.ts";
import { ClusterWatch } from "../watch.ts";
import { type ClusterSettings, settingsOf } from "./settings.ts";
import { SimulatedPeers } from "./simulated-peers.ts";

const LEADER = lenientOptions("leader: ", { signal: true });

/** The longest time that one look at the cluster takes; see `VirtualCluster.#look`. */
const MAX_LOOK_MS = 64;

/** Implements `simulateCluster`. */
export async function startCluster(options: SimulatedClusterOptions): Promise<SimulatedCluster> {
  const cluster = new VirtualCluster(await settingsOf(options));
  try {
    await Promise.all(cluster.peers.map((peer) => peer.start()));
  } catch (error) {
    await cluster.stop().catch(() => {});
    throw error;
  }
  return Object.assign(cluster, cluster.helpers());
}

/** The calls of a simulated cluster, but for the lab's helpers. */
class VirtualCluster extends BaseEngine {
  readonly seed: number;
  readonly cluster: string;
  readonly peers: readonly Peer[];
  readonly faults: Faults;
  readonly clock: ClusterClock;
  readonly #backend: SimulatedPeers;
  readonly #watch: ClusterWatch;
  readonly #following: Promise<void>;
  #stopped: Promise<void> | undefined;
  /** When the last look ended, and how long it took. */
  #lastLook = { until: Number.NaN, ms: 0 };

  constructor(settings: ClusterSettings) {
    const { seed } = settings;
    const backend = new SimulatedPeers(settings, (violation) => this.#watch.fail(failureOf(violation)));
    super(backend.client);
    const { time, awaited } = backend;
    this.#backend = backend;
    this.seed = seed;
    this.cluster = backend.id;
    this.faults = backend.faults();
    virtualClocks.set(this.faults, time.clock);
    this.peers = settings.peers.map((id) => {
      return Object.assign(new Peer(id, backend), { status: () => this.#look(backend.status(id)) });
    });
    this.clock = {
      now: time.clock.wall,
      async advance(ms) {
        if (!(typeof ms === "number" && ms >= 0 && Number.isSafeInteger(Math.ceil(time.clock.wall() + ms)))) {
          throw invalidOption("ms", "a finite number of milliseconds, 0 or more", ms);
        }
        const ended = new AbortController();
        await awaited
          .hold<void>(({ resolve }) => sleep(time.clock, ms, ended.signal).then(resolve))
          .finally(() => ended.abort());
      },
    };
    // The world's checker compares the results.
    this.#watch = new ClusterWatch(settings.restart !== false, false, {
      clock: time.clock,
      postscript: `The seed is ${seed}. To repeat the run, set FLOTILLA_SEED=${seed}, or pass it as the option seed.`,
      onFailure: (error) => backend.halt(error),
    });
    this.#following = this.#watch.follow(this.events({ maxUnread: Number.POSITIVE_INFINITY }));
  }

  peer(id: PeerId): Peer {
    return findPeer(this.peers, id);
  }

  async leader(options: { readonly signal?: AbortSignal } = {}): Promise<Peer> {
    const { client, awaited } = this.#backend;
    LEADER.check(options, client.warn);
    const id = await awaited.hold<PeerId>(({ resolve, reject }) => {
      client.proposer.waitForLeader(options.signal).then(resolve, reject);
    });
    return this.peer(id);
  }

  async counters(): Promise<Counters> {
    return this.#backend.counters();
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  /** @internal */
  helpers() {
    const backend = this.#backend;
    const helpers = labHelpers(
      {
        peers: this.peers,
        faults: this.faults,
        warn: backend.client.warn,
        peer: (id) => this.peer(id),
        counters: () => this.counters(),
        status: (id) => backend.status(id),
      },
      this.#watch,
    );
    return {
      ...helpers,
      committed: async (index: number) => this.#look(await helpers.committed(index)),
      appliedBy: async (command: unknown) => this.#look(await helpers.appliedBy(command)),
    };
  }

  async #stop(): Promise<void> {
    await this.#watch.settle();
    this.#backend.checkAtEnd();
    await this.#backend.client.stop(new RaftError("ERR_STOPPED", "the supervisor was stopped"));
    await this.#following;
    this.#watch.check();
  }

  /**
   * Resolves with what the test has looked at, a little later. A test that looks again at once is polling for a change,
   * which needs time, so each such look takes twice as long as the one before.
   */
  async #look<Seen>(seen: Seen): Promise<Seen> {
    const { time } = this.#backend;
    const isPolling = Math.abs(time.now - this.#lastLook.until) < 1e-3;
    const ms = isPolling ? Math.min(MAX_LOOK_MS, 2 * this.#lastLook.ms) : 1;
    await sleep(time.clock, ms);
    this.#lastLook = { until: time.now, ms };
    return seen;
  }
}

/** The message of a violation begins with what differs. */
function failureOf(violation: unknown): LabError {
  const message =
    violation instanceof Violation ? `${violation.message}\nCheck: ${violation.check}.` : messageOf(violation);
  return new LabError(message, { cause: violation });
}
