import { workerData } from "node:worker_threads";
import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { markBorn } from "../directory/directory.ts";
import { LockKeeper } from "../directory/lock-keeper.ts";
import { removeAbandoned } from "../directory/temporary-folders.ts";
import { Fence } from "../shared/fence.ts";
import { closeGates, guardExit } from "../shared/gates.ts";
import { MachineCalls } from "../shared/machine-calls.ts";
import { type EventData, errorData, type News, type SupervisorData } from "../shared/protocol.ts";
import { StatusTable } from "../shared/status-table.ts";
import { withTimeout } from "../shared/with-timeout.ts";
import { Preloads } from "../threads/preloads.ts";
import { FaultTable, type LinkRule } from "../transport/faults.ts";
import type { LabrpcProfile } from "../transport/labrpc.ts";
import { LinkTable } from "../transport/link-memory.ts";
import { type Counters, Network } from "../transport/network.ts";
import { type ControlApi, serve } from "./control.ts";
import { FirstStart } from "./first-start.ts";
import { PeerLifecycle } from "./peer-lifecycle.ts";
import { Verification } from "./verification.ts";

// The supervisor's thread. It is a thread of its own, so that an app which blocks its thread for seconds causes no
// election.

/**
 * The abandoned folders of other clusters are removed this long after the start, when the cluster needs the disk less.
 */
const TIDY_AFTER_MS = 1_000;
/** How long the end of a cluster may wait for that. */
const TIDY_MS = 1_000;

/** The peers and the network between them. */
class Ward {
  readonly #data: SupervisorData;
  readonly #hosts = new Map<PeerId, PeerLifecycle>();
  readonly #faults: FaultTable;
  readonly #network: Network;
  readonly #gates: Int32Array;
  readonly #firstStart: FirstStart;
  #isLost = false;
  #tidyTimer: NodeJS.Timeout | undefined;
  #tidied: Promise<void> | undefined;

  constructor(data: SupervisorData) {
    this.#data = data;
    this.#firstStart = new FirstStart(data.peers.length, data.settings.restart);
    // If `start` was not called yet, a failure must not be an unhandled rejection.
    this.#firstStart.settled.catch(() => {});
    const ids = data.peers.map(({ id }) => id);
    this.#faults = new FaultTable(ids);
    this.#network = new Network({
      peers: ids,
      faults: this.#faults,
      direct: new LinkTable(data.shared.links, ids),
      seed: data.settings.seed,
      schedule: (delayMs, task) => {
        const timer = setTimeout(task, delayMs);
        return () => clearTimeout(timer);
      },
      deliver: (to, delivery) => {
        const transfer = delivery.kind === "packet" ? [delivery.bytes.buffer] : [];
        this.#hosts.get(to)?.deliver(delivery, transfer);
      },
    });
    const { shared } = data;
    this.#keep(new Fence(shared.fence));
    const statusTable = new StatusTable(shared.statusTable, ids);
    const gates = new Int32Array(shared.gates);
    this.#gates = gates;
    const pauses = new Int32Array(shared.pauses);
    const wakeups = new Int32Array(shared.wakeups);
    guardExit(gates);
    const { cluster, former, settings } = data;
    const { verify, durability } = settings;
    const preloads = new Preloads(data.preloads);
    const verification =
      verify === false ? undefined : new Verification({ verify, durability, tell: (event) => this.#tell(event) });
    data.peers.forEach(({ id, path, store, born }, position) => {
      let isBorn = born;
      const host = new PeerLifecycle({
        id,
        position,
        restart: settings.restart,
        // A new store has no content to verify. A missing one is found when the peer opens it.
        verify: verification === undefined || !born ? undefined : (signal) => verification.verify(id, path, signal),
        data: () => ({
          id,
          peers: ids,
          path,
          identity: { cluster, peer: id, store },
          configuration: { voters: ids },
          former,
          born: isBorn,
          settings,
          shared,
        }),
        preloads,
        gates,
        pauses,
        wakeups,
        statusTable,
        calls: new MachineCalls(shared.calls, position),
        stuckMs: settings.stuckMs,
        network: this.#network,
        born: () => {
          if (!isBorn) markBorn(data.directory, id);
          isBorn = true;
        },
        channel: (port, memory) => this.#publish({ kind: "channel", peer: id, port, memory }, [port]),
        tell: (event) => this.#tell(event),
      });
      this.#hosts.set(id, host);
    });
  }

  /** Starts all peers. Resolves when a majority is up, and rejects when that has become impossible. */
  async start(): Promise<void> {
    // The events of each peer tell what happens to it.
    for (const host of this.#hosts.values()) host.start().catch(() => {});
    await this.#firstStart.settled;
    this.#tidyTimer = setTimeout(() => this.#tidy(), TIDY_AFTER_MS);
  }

  host(id: PeerId): PeerLifecycle {
    const host = this.#hosts.get(id);
    if (host !== undefined) return host;
    throw new RaftError(
      "ERR_UNKNOWN_PEER",
      `no peer is named "${id}"; there are ${[...this.#hosts.keys()].join(", ")}`,
    );
  }

  /** Changes the injected faults, and publishes an event for each peer that now reaches other peers than before. */
  changeFaults(change: (faults: FaultTable) => void): void {
    const before = this.#reach();
    change(this.#faults);
    this.#network.switchLinks();
    for (const [peer, peers] of this.#reach()) {
      if (before.get(peer)?.join() !== peers.join()) this.#tell({ type: "reach", peer, peers });
    }
  }

  #reach(): Map<PeerId, readonly PeerId[]> {
    const ids = [...this.#hosts.keys()];
    const isOpen = (from: PeerId, to: PeerId) => from !== to && this.#faults.rule(from, to)?.blocked !== true;
    return new Map(ids.map((from) => [from, ids.filter((to) => isOpen(from, to))]));
  }

  counters(): Counters {
    return this.#network.counters();
  }

  /**
   * Stops all peers. Threads that hang stay as they are. The stores are closed, unless another process has taken the
   * directory.
   */
  async stop(): Promise<void> {
    closeGates(this.#gates);
    clearTimeout(this.#tidyTimer);
    const [stops] = await Promise.all([
      Promise.allSettled([...this.#hosts.values()].map((host) => host.stop(!this.#isLost))),
      withTimeout(this.#tidy(), TIDY_MS),
    ]);
    this.#network.close();
    for (const stop of stops) if (stop.status === "rejected") throw stop.reason;
  }

  /** Removes the abandoned folders of other clusters among the system's temporary files, once. */
  #tidy(): Promise<void> {
    this.#tidied ??= removeAbandoned();
    return this.#tidied;
  }

  /** Renews the directory's lock. While the lock is uncertain, the fence stops the peers. */
  #keep(fence: Fence): void {
    const keeper = new LockKeeper(this.#data.lock, {
      onSure: (at) => fence.open(at),
      onLost: (error) => {
        this.#isLost = true;
        fence.close();
        this.#publish({ kind: "lost", error: errorData(error, "ERR_DIRECTORY_IN_USE") }, []);
      },
    });
    keeper.start();
  }

  #tell(event: EventData): void {
    this.#publish({ kind: "event", event }, []);
    this.#firstStart.take(event);
  }

  #publish(news: News, transfer: readonly (ArrayBuffer | import("node:worker_threads").MessagePort)[]): void {
    this.#data.news.postMessage(news, transfer);
  }
}

/** The functions that the app's thread can call. */
function api(ward: Ward) {
  return {
    start: () => ward.start(),
    stop: () => ward.stop(),
    startPeer: (id: PeerId) => ward.host(id).start(),
    stopPeer: (id: PeerId) => ward.host(id).stop(),
    crash: (id: PeerId) => ward.host(id).crash(),
    pause: (id: PeerId) => ward.host(id).pause(),
    resume: (id: PeerId) => ward.host(id).resume(),
    snapshot: (id: PeerId) => ward.host(id).snapshot(),
    counters: () => ward.counters(),
    partition: (...groups: (readonly PeerId[])[]) => ward.changeFaults((faults) => faults.partition(...groups)),
    isolate: (id: PeerId) => ward.changeFaults((faults) => faults.isolate(id)),
    connect: (id: PeerId) => ward.changeFaults((faults) => faults.connect(id)),
    heal: () => ward.changeFaults((faults) => faults.heal()),
    link: (from: PeerId, to: PeerId, rule: LinkRule) => ward.changeFaults((faults) => faults.link(from, to, rule)),
    all: (rule: LinkRule) => ward.changeFaults((faults) => faults.all(rule)),
    labrpc: (profile: LabrpcProfile | undefined) => ward.changeFaults((faults) => faults.labrpc(profile)),
  } satisfies ControlApi;
}
export type SupervisorApi = ReturnType<typeof api>;

const data = workerData as SupervisorData;
serve(api(new Ward(data)), data.control);
