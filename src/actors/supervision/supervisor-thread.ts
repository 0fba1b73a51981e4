import { type MessagePort, workerData } from "node:worker_threads";
import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { markInitialized } from "../directory/directory.ts";
import { LockKeeper } from "../directory/lock-keeper.ts";
import { removeAbandoned } from "../directory/temporary-folders.ts";
import { Fence } from "../shared/fence.ts";
import { closeGates, guardExit } from "../shared/gates.ts";
import { MachineCalls } from "../shared/machine-calls.ts";
import { type EventData, errorData, type Notification, type SupervisorData } from "../shared/protocol.ts";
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
import { Scrubber } from "./scrubber.ts";
import { Verification } from "./verification.ts";

// The supervisor runs on a dedicated thread, so that an app that blocks its own thread for seconds does not cause an
// election.

/** Other clusters' abandoned folders are removed this long after the start, when the disk is less busy. */
const CLEANUP_AFTER_MS = 1_000;
/** How long `stop` waits for that cleanup. */
const CLEANUP_TIMEOUT_MS = 1_000;

/** The peers and the network between them. */
class Supervision {
  readonly scrubber: Scrubber;
  readonly #data: SupervisorData;
  readonly #peers = new Map<PeerId, PeerLifecycle>();
  readonly #faults: FaultTable;
  readonly #network: Network;
  readonly #gates: Int32Array;
  readonly #firstStart: FirstStart;
  #isLost = false;
  #cleanupTimer: NodeJS.Timeout | undefined;
  #cleanup: Promise<void> | undefined;

  constructor(data: SupervisorData) {
    this.#data = data;
    this.scrubber = new Scrubber({
      settings: data.settings.scrub,
      peers: () => this.#peers,
      voters: () => [...this.#peers.keys()],
      emit: (event) => this.#emit(event),
    });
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
        this.#peers.get(to)?.deliver(delivery, transfer);
      },
    });
    const { shared } = data;
    this.#renewLock(new Fence(shared.fence));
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
      verify === false ? undefined : new Verification({ verify, durability, emit: (event) => this.#emit(event) });
    data.peers.forEach(({ id, path, store, born }, position) => {
      let isInitialized = born;
      const peer = new PeerLifecycle({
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
          born: isInitialized,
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
        markInitialized: () => {
          if (!isInitialized) markInitialized(data.directory, id);
          isInitialized = true;
        },
        channel: (port, memory) => this.#publish({ kind: "channel", peer: id, port, memory }, [port]),
        emit: (event) => this.#emit(event),
        onDigest: (token, report) => this.scrubber.take(id, token, report),
      });
      this.#peers.set(id, peer);
    });
  }

  /** Starts all peers. Resolves when a majority is up, and rejects when that has become impossible. */
  async start(): Promise<void> {
    // Failures are reported as events.
    for (const peer of this.#peers.values()) peer.start().catch(() => {});
    await this.#firstStart.settled;
    this.scrubber.start();
    this.#cleanupTimer = setTimeout(() => this.#cleanUp(), CLEANUP_AFTER_MS);
  }

  peer(id: PeerId): PeerLifecycle {
    const peer = this.#peers.get(id);
    if (peer !== undefined) return peer;
    throw new RaftError(
      "ERR_UNKNOWN_PEER",
      `no peer is named "${id}"; there are ${[...this.#peers.keys()].join(", ")}`,
    );
  }

  /** Changes the injected faults, and emits an event for each peer whose set of reachable peers has changed. */
  changeFaults(change: (faults: FaultTable) => void): void {
    const before = this.#reach();
    change(this.#faults);
    this.#network.updateLinks();
    for (const [peer, peers] of this.#reach()) {
      if (before.get(peer)?.join() !== peers.join()) this.#emit({ type: "reach", peer, peers });
    }
  }

  #reach(): Map<PeerId, readonly PeerId[]> {
    const ids = [...this.#peers.keys()];
    const isOpen = (from: PeerId, to: PeerId) => from !== to && this.#faults.rule(from, to)?.blocked !== true;
    return new Map(ids.map((from) => [from, ids.filter((to) => isOpen(from, to))]));
  }

  counters(): Counters {
    return this.#network.counters();
  }

  /** Stops all peers, except wedged ones. The stores are closed, unless another process has taken the directory. */
  async stop(): Promise<void> {
    closeGates(this.#gates);
    clearTimeout(this.#cleanupTimer);
    const scrubbed = this.scrubber.stop();
    const [stops] = await Promise.all([
      Promise.allSettled([...this.#peers.values()].map((peer) => peer.stop(!this.#isLost))),
      withTimeout(this.#cleanUp(), CLEANUP_TIMEOUT_MS),
      withTimeout(scrubbed, CLEANUP_TIMEOUT_MS),
    ]);
    this.#network.close();
    for (const stop of stops) if (stop.status === "rejected") throw stop.reason;
  }

  /** Removes other clusters' abandoned folders from the system's temporary directory, once. */
  #cleanUp(): Promise<void> {
    this.#cleanup ??= removeAbandoned();
    return this.#cleanup;
  }

  /** Keeps renewing the directory's lock. While its ownership is uncertain, the fence blocks the peers. */
  #renewLock(fence: Fence): void {
    const keeper = new LockKeeper(this.#data.lock, {
      onConfirmed: (at) => fence.open(at),
      onLost: (error) => {
        this.#isLost = true;
        fence.close();
        this.#publish({ kind: "lost", error: errorData(error, "ERR_DIRECTORY_IN_USE") }, []);
      },
    });
    keeper.start();
  }

  #emit(event: EventData): void {
    this.#publish({ kind: "event", event }, []);
    this.#firstStart.take(event);
  }

  #publish(notification: Notification, transfer: readonly (ArrayBuffer | MessagePort)[]): void {
    this.#data.notifications.postMessage(notification, transfer);
  }
}

/** The functions that the app's thread can call. */
function api(supervision: Supervision) {
  return {
    start: () => supervision.start(),
    stop: () => supervision.stop(),
    startPeer: (id: PeerId) => supervision.peer(id).start(),
    stopPeer: (id: PeerId) => supervision.peer(id).stop(),
    crash: (id: PeerId) => supervision.peer(id).crash(),
    pause: (id: PeerId) => supervision.peer(id).pause(),
    resume: (id: PeerId) => supervision.peer(id).resume(),
    snapshot: (id: PeerId) => supervision.peer(id).snapshot(),
    scrub: () => supervision.scrubber.scrub(),
    counters: () => supervision.counters(),
    partition: (...groups: (readonly PeerId[])[]) => supervision.changeFaults((faults) => faults.partition(...groups)),
    isolate: (id: PeerId) => supervision.changeFaults((faults) => faults.isolate(id)),
    connect: (id: PeerId) => supervision.changeFaults((faults) => faults.connect(id)),
    heal: () => supervision.changeFaults((faults) => faults.heal()),
    link: (from: PeerId, to: PeerId, rule: LinkRule) =>
      supervision.changeFaults((faults) => faults.link(from, to, rule)),
    all: (rule: LinkRule) => supervision.changeFaults((faults) => faults.all(rule)),
    labrpc: (profile: LabrpcProfile | undefined) => supervision.changeFaults((faults) => faults.labrpc(profile)),
  } satisfies ControlApi;
}
export type SupervisorApi = ReturnType<typeof api>;

const data = workerData as SupervisorData;
serve(api(new Supervision(data)), data.control);
