import { dirname } from "node:path";
import { invariant, RaftError } from "../../../base/errors/errors.ts";
import type { ClusterDirectories } from "../../../cluster/directory/cluster-directories.ts";
import type { Predecessor } from "../../../cluster/directory/intents.ts";
import type { PeerDirectory } from "../../../cluster/directory/stored-cluster.ts";
import type { MemberProgress } from "../../../cluster/monitoring/lag-tracker.ts";
import { MachineCalls } from "../../../cluster/threads/machine-calls.ts";
import { Preloads } from "../../../cluster/threads/preloads.ts";
import type { PeerId } from "../../../raft/message.ts";
import { clearTimeout, setTimeout } from "../../../timers.ts";
import { DiskFaults } from "../../shared/disk-faults.ts";
import type { HoldNotice, Notification, SupervisorData } from "../../shared/protocol.ts";
import { StatusTable } from "../../shared/status-table.ts";
import { FaultTable } from "../../transport/faults.ts";
import { type LinkMemory, LinkTable, withRingsFor } from "../../transport/link-memory.ts";
import { Network } from "../../transport/network.ts";
import { firstRoster, POSITIONS, type Roster, type Slot } from "../../transport/roster.ts";
import { TYPE_CODES } from "../../transport/wire.ts";
import { claimsOf } from "./directory-claims.ts";
import { KnownWatermarks } from "./known-watermarks.ts";
import { unknownPeer } from "./leadership.ts";
import { PeerLifecycle, type PeerLifecycleOptions, type PeerNotice } from "./peer-lifecycle.ts";

export interface RosterHost extends Pick<PeerLifecycleOptions, "firstElection" | "mayJoin" | "versions" | "emit"> {
  readonly verifierOf: (peer: PeerDirectory) => PeerLifecycleOptions["verify"];
  readonly onNotice: (id: PeerId, notice: PeerNotice) => void;
  /** Called when a peer has been created or retired. */
  readonly onChange: () => void;
}

/**
 * The peers that a supervisor runs, and the tables that list them. Only this class adds or removes a peer. Positions in
 * shared memory are reused with their ring buffers, so the memory depends on the largest number of peers at one time.
 */
export class PeerRoster {
  readonly peers = new Map<PeerId, PeerLifecycle>();
  /** The directory of each peer, by the path that it had when the peer was created or the cluster started. */
  readonly peerDirectories = new Map<PeerId, string>();
  readonly statusTable: StatusTable;
  readonly links: LinkTable;
  readonly faults: FaultTable;
  #sampledChunks = new Map<PeerId, number>();
  readonly network: Network;
  readonly watermarks: KnownWatermarks;
  #data: SupervisorData;
  readonly #directories: ClusterDirectories;
  #host: RosterHost;
  #preloads: Preloads;
  #slots: Roster;
  /** Has ring buffers between the positions of all slots. */
  #linkMemory: LinkMemory;
  #lastSerial: number;
  /** The positions of the slots, and those that a wedged thread may still write to. */
  readonly #taken: Set<number>;

  constructor(data: SupervisorData, directories: ClusterDirectories, host: RosterHost) {
    const { shared, settings } = data;
    const ids = data.peers.map(({ id }) => id);
    this.#data = data;
    this.#directories = directories;
    this.#host = host;
    this.#slots = firstRoster(ids);
    this.#linkMemory = shared.links;
    this.#lastSerial = ids.length;
    this.#taken = new Set(this.#slots.map(({ position }) => position));
    this.watermarks = new KnownWatermarks(directories);
    this.links = new LinkTable(shared.links, this.#slots);
    this.faults = new FaultTable(ids);
    this.network = new Network({
      peers: ids,
      faults: this.faults,
      direct: this.links,
      seed: settings.seed,
      schedule: (delayMs, task) => {
        const timer = setTimeout(task, delayMs);
        return () => clearTimeout(timer);
      },
      deliver: (to, delivery) => {
        const transfer = delivery.kind === "packet" ? [delivery.bytes.buffer] : [];
        this.peers.get(to)?.deliver(delivery, transfer);
      },
      onHold: (report) => data.control.postMessage({ kind: "hold", report } satisfies HoldNotice),
    });
    this.statusTable = new StatusTable(shared.statusTable, this.#slots);
    this.#preloads = preloadsOf(data);
    for (const [at, peer] of data.peers.entries()) this.#manage(peer, this.#slots[at] as Slot, true);
  }

  /** Gives each of the stopped peers a new life cycle, for a deploy. Their slots, the network and its faults go on. */
  renew(data: SupervisorData, host: RosterHost): void {
    invariant(data.peers.length === this.peers.size, () => "a deploy starts other peers than it has stopped");
    this.#data = data;
    this.#host = host;
    this.#preloads = preloadsOf(data);
    for (const peer of data.peers) {
      invariant(!this.peer(peer.id).hasThread, () => `${peer.id} is running at a deploy`);
      this.statusTable.setState(peer.id, "down");
      this.#manage(peer, this.#slots.find(({ id }) => id === peer.id) as Slot, true);
    }
  }

  /** Whether an injected fault or a hold affects the messages between a peer and any of the others. */
  hasFaultyLink(id: PeerId, others: readonly PeerId[] = this.ids): boolean {
    const isFaulty = (from: PeerId, to: PeerId) => this.links.fault(this.links.link(from, to)) !== "none";
    return others.some((other) => isFaulty(id, other) || isFaulty(other, id));
  }

  get ids(): PeerId[] {
    return [...this.peers.keys()];
  }

  /** The slots of `peers`, without that of a peer that is still being recorded. */
  get slots(): Roster {
    return this.#slots.filter(({ id }) => this.peers.has(id));
  }

  peer(id: PeerId): PeerLifecycle {
    const peer = this.peers.get(id);
    if (peer !== undefined) return peer;
    throw unknownPeer(id, this.ids);
  }

  /** Records a peer in `cluster.json`, and adds it without starting it. */
  async create(id: PeerId, directory: string | undefined, replaces: Predecessor | undefined): Promise<void> {
    const slot = this.#allocateSlot(id);
    const folder = await this.#directories.record(id, directory, replaces).catch((error: unknown) => {
      this.#freeSlot(id, true);
      throw error;
    });
    this.statusTable.reset(slot);
    new DiskFaults(this.#data.shared.diskFaults).set(slot.position, {});
    this.#manage(folder, slot, false);
    this.#propagate();
    this.network.add(id);
  }

  /** Stops a peer, removes it and retires its id. Idempotent. @returns the path of the kept folder. */
  async retire(id: PeerId, keepFolder: boolean): Promise<string | undefined> {
    const peer = this.peers.get(id);
    if (peer !== undefined) {
      // A wedged thread is left behind. The network ignores it.
      await peer.retire();
      this.peers.delete(id);
      this.peerDirectories.delete(id);
      this.network.remove(id);
      this.#freeSlot(id, !peer.hasThread);
      this.#propagate();
    }
    return this.#directories.retire(id, keepFolder);
  }

  /**
   * The status of each given peer that exists. A peer is receiving if it is restoring a snapshot, or has acknowledged
   * chunks since the last call.
   */
  sampleProgress(ids: readonly PeerId[]): MemberProgress[] {
    const before = this.#sampledChunks;
    const slots = this.#slots.filter(({ id }) => ids.includes(id));
    this.#sampledChunks = new Map(slots.map(({ id }) => [id, this.#chunksOf(id)]));
    return slots.map(({ id, position }) => {
      const isRestoring = new MachineCalls(this.#data.shared.calls, position).current.call === "restore";
      const isReceiving = isRestoring || this.#sampledChunks.get(id) !== before.get(id);
      return { ...this.statusTable.status(id), isReceiving };
    });
  }

  /** How many chunks of snapshots a peer has acknowledged. */
  #chunksOf(id: PeerId): number {
    const { links } = this;
    return this.ids.reduce((sum, to) => sum + links.arrived(links.link(id, to), TYPE_CODES.InstallSnapshotReply), 0);
  }

  /** A number that changes while a peer receives, restores or writes data. */
  progressOf(id: PeerId): number {
    const slot = this.#slots.find((candidate) => candidate.id === id);
    if (slot === undefined) return 0;
    const { current, count, snapshotSteps } = new MachineCalls(this.#data.shared.calls, slot.position);
    // A peer that is cut off may answer local queries forever.
    const calls = current.call === "none" || current.call === "query" ? 0 : count;
    const { lastIndex, lastApplied } = this.statusTable.status(id);
    return this.#chunksOf(id) + calls + snapshotSteps + lastIndex + lastApplied;
  }

  /** Creates the life cycle of a peer, without starting it. */
  #manage(folder: PeerDirectory, { position }: Slot, startsCold: boolean): void {
    const { id, path, store, born } = folder;
    const { cluster, control, former, initial, settings, shared } = this.#data;
    const peer = new PeerLifecycle({
      id,
      position,
      startsCold,
      restart: settings.restart,
      claims: claimsOf(this.#directories, id),
      watermarks: this.watermarks,
      verify: this.#host.verifierOf(folder),
      firstElection: this.#host.firstElection,
      mayJoin: this.#host.mayJoin,
      versions: this.#host.versions,
      data: () => ({
        id,
        roster: this.#slots,
        path,
        identity: { cluster, peer: id, store },
        configuration: { voters: initial },
        former,
        born,
        settings,
        shared: { ...shared, links: this.#linkMemory },
      }),
      preloads: this.#preloads,
      gates: new Int32Array(shared.gates),
      pauses: new Int32Array(shared.pauses),
      wakeups: new Int32Array(shared.wakeups),
      statusTable: this.statusTable,
      calls: new MachineCalls(shared.calls, position),
      stuckMs: settings.stuckMs,
      network: this.network,
      channel: (port, memory) => {
        // Kept code serves no call, and the app must not take its leader or its failure for the release's. A
        // test's client is suspended meanwhile, and checks the trace.
        if (settings.machine.kept && settings.trace === false) port.close();
        else control.postMessage({ kind: "channel", peer: id, port, memory } satisfies Notification, [port]);
      },
      onNotice: (notice) => this.#host.onNotice(id, notice),
      // The thread of a removed peer may have been wedged, and exit only now.
      emit: (event) => void (this.peers.has(id) && this.#host.emit(event)),
    });
    this.peers.set(id, peer);
    this.peerDirectories.set(id, dirname(path));
  }

  /** Propagates a new roster to every thread, and to this thread's tables. */
  #propagate(): void {
    const roster = this.#slots;
    this.statusTable.setRoster(roster);
    this.links.setRoster(roster);
    this.faults.setPeers(this.ids);
    for (const peer of this.peers.values()) peer.setRoster({ kind: "roster", roster, links: this.#linkMemory });
    this.#host.onChange();
  }

  /** @throws RaftError `ERR_MEMBERSHIP` if no position is free. */
  #allocateSlot(id: PeerId): Slot {
    let position = 0;
    while (this.#taken.has(position)) position++;
    if (position >= POSITIONS) {
      throw new RaftError("ERR_MEMBERSHIP", `${id} cannot be added: too many threads are wedged. Restart the process`);
    }
    const slot = { id, position, serial: ++this.#lastSerial };
    this.#linkMemory = withRingsFor(this.#linkMemory, position + 1);
    this.#taken.add(position);
    this.#slots = [...this.#slots, slot];
    return slot;
  }

  /** @param hasExited whether the peer has no thread. Otherwise its position is never used again. */
  #freeSlot(id: PeerId, hasExited: boolean): void {
    const slot = this.#slots.find((candidate) => candidate.id === id);
    if (slot !== undefined && hasExited) this.#taken.delete(slot.position);
    this.#slots = this.#slots.filter((other) => other !== slot);
  }
}

function preloadsOf({ preloads, settings }: SupervisorData): Preloads {
  return new Preloads(preloads, settings.reuseThreads ? settings.machine.module : undefined);
}
