import { RaftError } from "../../../base/errors/errors.ts";
import type { Space } from "../../../cluster/directory/peer-folders.ts";
import type { PeerId } from "../../../raft/message.ts";
import { performance } from "../../../timers.ts";

const MIB = 1 << 20;
/** The space reserved for the next writes of each peer on the disk, including the new one: one value file. */
const WRITE_BYTES = 4 * MIB;
/** The extra space reserved for a running store's log and next snapshot, as a fraction of the store's size. */
const GROWTH = 0.5;
/** After an attempt has run out of space, the next one expects a store of this many times the size it had reached. */
const OVERSHOOT = 1.25;
const WATCH_MS = 20;

export interface RepairRoomOptions {
  /** See `ClusterDirectories.space`. */
  readonly space: (id: PeerId) => Promise<Space>;
  /** The members that are up. */
  readonly running: () => readonly PeerId[];
  readonly leader: () => PeerId | undefined;
  readonly pathOf: (id: PeerId) => string | undefined;
}

/** The size that a new store will reach, and the bytes that must remain free besides. */
interface Need {
  readonly storeBytes: number;
  readonly reserveBytes: number;
}

/** Keeps the replacement of one peer from taking the space that the running peers need. */
export class RepairRoom {
  readonly #peer: PeerId;
  readonly #options: RepairRoomOptions;
  /** A store can be larger while it is filled than the leader's is. This lower bound comes from earlier attempts. */
  #leastBytes = 0;

  constructor(peer: PeerId, options: RepairRoomOptions) {
    this.#peer = peer;
    this.#options = options;
  }

  /** @throws RaftError `ERR_STORAGE_FULL` unless a new store fits beside the peer's; and as `ClusterDirectories.space` does. */
  async check(): Promise<void> {
    const { freeBytes, device } = await this.#options.space(this.#peer);
    const need = await this.#measure(device, this.#peer);
    if (freeBytes < need.storeBytes + need.reserveBytes)
      throw this.#full("the repair waits for space", need, freeBytes);
  }

  /**
   * For `Replacement.watch`, during one attempt. The function throws RaftError `ERR_STORAGE_FULL` as soon as the rest of
   * the store no longer fits, which is before the disk is full.
   */
  watch(): (learner: PeerId) => Promise<void> {
    let need: Need | undefined;
    let notBefore = 0;
    return async (learner) => {
      if (performance.now() < notBefore) return;
      const { freeBytes, storeBytes, device } = await this.#options.space(learner);
      need ??= await this.#measure(device, learner);
      notBefore = performance.now() + WATCH_MS;
      if (freeBytes >= Math.max(0, need.storeBytes - storeBytes) + need.reserveBytes) return;
      this.#leastBytes = Math.max(this.#leastBytes, storeBytes * OVERSHOOT);
      const next = { ...need, storeBytes: Math.max(need.storeBytes, this.#leastBytes) };
      throw this.#full(`${learner} was deleted before it filled the disk`, next, freeBytes + storeBytes);
    };
  }

  async #measure(device: number, except: PeerId): Promise<Need> {
    const { space, running, leader } = this.#options;
    const ids = running().filter((id) => id !== except);
    // A peer whose directory has just become absent needs no space.
    const spaces = await Promise.all(ids.map((id) => space(id).catch(() => undefined)));
    const sizes = spaces.map((other) => other?.storeBytes ?? 0);
    const model = sizes[ids.indexOf(leader() ?? "")] ?? Math.max(0, ...sizes);
    const reserves = spaces.map((other) => (other?.device === device ? WRITE_BYTES + GROWTH * other.storeBytes : 0));
    return {
      storeBytes: Math.max(model, this.#leastBytes),
      reserveBytes: reserves.reduce((sum, bytes) => sum + bytes, WRITE_BYTES),
    };
  }

  #full(what: string, { storeBytes, reserveBytes }: Need, freeBytes: number): RaftError {
    const mib = (bytes: number) => `${Math.ceil(bytes / MIB)} MiB`;
    const peer = this.#peer;
    return new RaftError(
      "ERR_STORAGE_FULL",
      `${what}: a new store takes about ${mib(storeBytes)}, and ${mib(reserveBytes)} must remain for the peers on its ` +
        `disk, which has ${mib(freeBytes)} free. Free another ${mib(storeBytes + reserveBytes - freeBytes)}, and the ` +
        `repair goes on by itself. The damaged folder ${this.#options.pathOf(peer)} may be deleted for that. With the ` +
        `option directories, replacePeer("${peer}", { directory }) moves the peer to another disk`,
    );
  }
}
