import { randomUUID } from "node:crypto";
import { type ErrorData, errorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { overlap } from "../../../base/system/nested-paths.ts";
import { msSince } from "../../../base/time/moment.ts";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import { majority } from "../../../raft/quorum.ts";
import { isShortage } from "../../../storage/files/shortage.ts";
import { Fence } from "../../../storage/lock/fence.ts";
import type { Durability } from "../../../storage/store.ts";
import { clearInterval, setInterval } from "../../../timers.ts";
import type { Claim, ClusterDirectories } from "../cluster-directories.ts";
import {
  absent,
  copyFor,
  describeDirectory,
  directoryIdOf,
  homeOf,
  mergeCopy,
  pathsOfPeers,
  peersIn,
} from "../copies.ts";
import { DISCARD_STEPS, isUnused } from "../discard.ts";
import { findPeer, type Identity, peerOf, withoutPeer, withPeer, withRecord } from "../identity.ts";
import { type Intent, type Predecessor, withIntent } from "../intents.ts";
import { OpenedStores } from "../opened-stores.ts";
import type { Space } from "../peer-folders.ts";
import { folderOf, type PeerDirectory, type StoredCluster } from "../stored-cluster.ts";
import { hasMissed, mergeWatermarks, WATERMARKS_MS, type Watermarks } from "../watermark-file.ts";
import { Disk, type Hold } from "./disk.ts";
import { openDisks } from "./open-disks.ts";

const TICK_MS = 1_000;

/**
 * The `directories` of a running cluster. It holds those that are present, keeps their copies of `cluster.json` up to
 * date (see copies.ts), and reacquires the others when they return. It does no I/O itself.
 */
export class DiskSet implements Omit<ClusterDirectories, "handBack"> {
  readonly #durability: Durability;
  readonly #disks = new Map<string, Disk>();
  /** The paths that the app has given, in the option or for a new peer. The others are known only from their peers. */
  readonly #named = new Set<string>();
  readonly #timer = setInterval(() => this.#tick(), TICK_MS);
  readonly #opened = new OpenedStores();
  /** The directories whose peers were allowed to send before an election was possible, until they are written. */
  readonly #heldBack = new Set<string>();
  /** Whether the start still holds back its writes; see {@link OpenedStores}. */
  #isTentative = true;
  #known: Identity | undefined;
  #created: Identity | undefined;
  #guard: { readonly fence: Fence; readonly onTaken: (error: RaftError) => void } | undefined;
  #isClosed = false;

  constructor(durability: Durability) {
    this.#durability = durability;
  }

  /** Opens or creates the cluster. Call `close` also if this fails. @throws RaftError as `openDisks` does. */
  async open(paths: readonly string[], peers: readonly string[] | undefined): Promise<StoredCluster> {
    for (const path of paths) this.#named.add(path);
    const { identity, isNew } = await openDisks(paths, peers, (path) => this.#diskAt(path));
    this.#known = identity;
    this.#created = isNew ? identity : undefined;
    this.#writeAll().catch(() => {});
    return this.stored();
  }

  async stored(): Promise<StoredCluster> {
    const present = this.#holds().map(({ directory, disk }) => [directory, disk.path]);
    const others = [...this.#disks.values()].filter(({ hold }) => hold === undefined);
    const absences = others.map(({ path, absence }) => [path, errorData(absence, absence.code)]);
    return { identity: this.#identity, present: Object.fromEntries(present), absences: Object.fromEntries(absences) };
  }

  /**
   * Keeps a fence open while the directories of all peers are held, so that no other supervisor can be running.
   * @returns never resolves, unless other processes have taken the directories of a majority.
   */
  guard(fence: SharedArrayBuffer): Promise<ErrorData> {
    return new Promise((resolve) => {
      this.#guard = { fence: new Fence(fence), onTaken: (error) => resolve(errorData(error, error.code)) };
      this.#updateGuard();
    });
  }

  /** Checks that a peer's directory is present right now. @throws RaftError `ERR_DIRECTORY_ABSENT` */
  async claim(id: string): Promise<Claim> {
    const hold = await this.#writeBeside(id);
    return { ...folderOf(this.#identity, id, hold.disk.path), hold: hold.id, fence: hold.fence };
  }

  /** Resolves with the reason once a hold has ended. */
  async holdEnd(id: string): Promise<ErrorData> {
    const ended = await this.#holds().find((hold) => hold.id === id)?.ended;
    return errorData(ended ?? absent("of this peer", "it has just disappeared"), "ERR_DIRECTORY_ABSENT");
  }

  /** It waits only for the peer's own directory, and for those whose writes were held back. */
  async markInitialized(id: string, voters: readonly string[] = [id]): Promise<void> {
    this.#known = withRecord(this.#identity, id, { born: true });
    this.#opened.add(id, voters);
    if (this.#opened.canElect) {
      this.#commit().catch(() => {});
      await this.#writeAll(this.#holds().filter(({ directory }) => this.#heldBack.has(directory)));
      this.#heldBack.clear();
    } else this.#heldBack.add(this.#directoryOf(id));
    await this.#writeBeside(id);
  }

  async record(id: string, path?: string, replaces?: Predecessor): Promise<PeerDirectory> {
    if (findPeer(this.#identity, id) === undefined) {
      const record = { store: randomUUID(), born: false };
      // The id is checked before a directory is initialized for it.
      withPeer(this.#identity, id, record);
      this.#refuseMinority(id);
      const { disk, directory } = path === undefined ? this.#choose(replaces?.peer) : await this.#initialize(path);
      await disk.call("refuseTakenFolder", id);
      const home = directory === this.#identity.cluster ? {} : { directory };
      this.#known = withPeer(this.#identity, id, { ...record, ...home });
      if (replaces) this.#known = withIntent(this.#identity, { type: "succeed", ...replaces, successor: id });
    }
    const { disk } = await this.#commit()
      .then(() => this.#writeBeside(id))
      .catch((cause: RaftError) => this.#abandon(id, cause));
    return folderOf(this.#identity, id, disk.path);
  }

  /** Retires a peer that could not be recorded, so that another attempt can choose anew. */
  async #abandon(id: string, cause: RaftError): Promise<never> {
    this.#known = withoutPeer(this.#identity, id);
    // If a copy keeps the peer, the next start retires it, since it is no member.
    await this.#writeAll().catch(() => {});
    throw new RaftError(cause.code, `${id} was not added, and its id is used up: ${cause.message}`, {
      outcome: "unknown",
      cause,
    });
  }

  async recordIntent(intent: Intent): Promise<void> {
    const before = this.#identity;
    this.#known = withIntent(before, intent);
    if (this.#known !== before) await this.#commit();
  }

  async deleteFolder(id: string): Promise<void> {
    await this.#clearFolder(this.#lastDiskOf(this.#directoryOf(id)), id, false);
  }

  /** A full disk has no hold, but deleting the folder is what frees it. */
  async #clearFolder(disk: Disk | undefined, id: string, keepFolder: boolean): Promise<string | undefined> {
    if (disk?.isFull) return disk.call("clearFolderOnFullDisk", this.#identity.cluster, id, keepFolder);
    return disk?.call("clearFolder", id, keepFolder);
  }

  /** A folder in an absent directory is set aside when that returns. */
  async retire(id: string, keepFolder: boolean): Promise<string | undefined> {
    if (this.#identity.retired?.includes(id)) {
      const finish = (disk: Disk) => (keepFolder ? disk.call("findKept", id) : disk.call("clearFolder", id, false));
      const kept = await Promise.all(this.#holds().map(({ disk }) => finish(disk).catch(() => undefined)));
      return kept.find((path) => path !== undefined);
    }
    const home = this.#directoryOf(id);
    this.#known = withoutPeer(this.#identity, id, keepFolder);
    await this.#commit();
    const disk = this.#lastDiskOf(home);
    if (this.#findHold(home) === undefined && !disk?.isFull) return undefined;
    // A failing disk must not keep its peer in the cluster.
    return this.#clearFolder(disk, id, keepFolder).catch(() => undefined);
  }

  /** An absent directory may have the folder of a peer that was replaced meanwhile. One that is not named counts as lost. */
  async deleteLeftovers(): Promise<void> {
    await this.#commit();
    for (const disk of this.#disks.values()) {
      // Space may have been freed since the last tick.
      if (disk.isFull) await this.#take(disk, false).catch(() => {});
      if (disk.hold !== undefined) await disk.call("deleteLeftovers");
      else if (disk.isFull || pathsOfPeers(this.#identity).includes(disk.path)) throw disk.absence;
      else if (this.#named.has(disk.path)) {
        const cause = disk.failure;
        const remedy = cause.code === "ERR_DIRECTORY_ABSENT" ? "Mount its disk" : `Repair its disk (${cause.message})`;
        const advice = `${remedy} or, if that is lost, restart without it in the option directories`;
        const message = `the directory ${disk.path} is absent, and may have the store of a former peer. ${advice}`;
        throw new RaftError("ERR_DIRECTORY_ABSENT", message, { cause });
      }
    }
  }

  /**
   * Makes the thread of a peer's directory wait for a write. It otherwise only reads what the system has cached, and
   * would not notice that the disk hangs.
   */
  async probe(id: string): Promise<void> {
    await this.#holdOf(id).disk.probe();
  }

  async space(id: string): Promise<Space> {
    return this.#holdOf(id).disk.call("space", id);
  }

  async mayDeferVerification(id: string): Promise<boolean> {
    return this.#holdOf(id).disk.call("mayDeferVerification", id);
  }

  async setSuspect(id: string, isSuspect: boolean): Promise<void> {
    try {
      await this.#holdOf(id).disk.call("setSuspect", id, isSuspect);
    } catch {
      // The store of an absent directory is suspect when that returns.
    }
  }

  async readWatermarks(): Promise<Watermarks> {
    const found = new Map<string, Watermarks>();
    await this.#askAll(async ({ disk, directory }) => found.set(directory, await disk.call("readWatermarks")));
    const all = mergeWatermarks([...found.values()]);
    const stores = Object.values(this.#identity.peers).map(({ store }) => store);
    for (const [directory, own] of found) {
      if (!hasMissed(own, all, stores)) continue;
      // A disk's thread handles its calls in order, so any later call sees the marker.
      for (const id of peersIn(this.#identity, directory)) void this.setSuspect(id, true);
    }
    return all;
  }

  writeWatermarks(watermarks: Watermarks): Promise<void> {
    return this.#askAll(({ disk }) => disk.call("writeWatermarks", watermarks));
  }

  async #askAll(ask: (hold: Hold) => Promise<unknown>): Promise<void> {
    const settled = Promise.allSettled(this.#holds().map(ask)).then(() => {});
    await withTimeout(settled, WATERMARKS_MS);
  }

  /** Releases all directories. @returns whether all threads have ended; those of hung disks have not. */
  async close(isRefused = false): Promise<boolean> {
    this.#isClosed = true;
    this.#guard?.fence.close();
    this.#guard = undefined;
    if (isRefused && this.#created && isUnused(this.#identity)) await this.#discard(this.#created).catch(() => {});
    const results = await Promise.allSettled(Array.from(this.#disks.values(), (disk) => disk.close()));
    clearInterval(this.#timer);
    for (const result of results) if (result.status === "rejected") throw result.reason;
    return results.every((result) => result.status === "fulfilled" && result.value);
  }

  /**
   * Removes the cluster that `open` has created. All directories must be present: a copy that remained would report the
   * others as missing.
   */
  async #discard(created: Identity): Promise<void> {
    const holds = Object.keys(created.peers).map((id) => this.#holdOf(id));
    for (const step of DISCARD_STEPS)
      await Promise.all(holds.map(({ disk, directory }) => disk.call("discard", step, copyFor(created, directory))));
  }

  get #identity(): Identity {
    return this.#known as Identity;
  }

  /** The id of a peer's directory. @throws RaftError `ERR_UNKNOWN_PEER` */
  #directoryOf(id: string): string {
    return homeOf(this.#identity, peerOf(this.#identity, id));
  }

  #diskAt(path: string): Disk {
    if (this.#isClosed) throw new RaftError("ERR_STOPPED", "the supervisor was stopped");
    const known = this.#disks.get(path);
    const disk = known?.hasExited === false ? known : new Disk(path, this.#durability, () => this.#updateGuard());
    this.#disks.set(path, disk);
    return disk;
  }

  #holds(): Hold[] {
    return [...this.#disks.values()].flatMap((disk) => disk.hold ?? []);
  }

  #findHold(directory: string): Hold | undefined {
    return this.#holds().find((hold) => hold.directory === directory);
  }

  /** The disk at which a directory is, or was last. */
  #lastDiskOf(directory: string): Disk | undefined {
    return this.#disks.get(this.#identity.directories?.[directory] ?? "");
  }

  /** The hold on a peer's directory. @throws RaftError `ERR_DIRECTORY_ABSENT` */
  #holdOf(id: string): Hold {
    const directory = this.#directoryOf(id);
    const held = this.#findHold(directory);
    if (held !== undefined) return held;
    const disk = this.#lastDiskOf(directory);
    if (disk !== undefined && disk.hold === undefined) throw disk.absence;
    throw absent(describeDirectory(this.#identity, directory), "it was not found");
  }

  /** Brings the copy in a peer's directory up to date. @throws RaftError why that directory is absent. */
  async #writeBeside(id: string): Promise<Hold> {
    const hold = this.#holdOf(id);
    await this.#write(hold);
    if (hold.disk.hold !== hold) throw await hold.ended;
    return hold;
  }

  /** Afterwards, each directory either has the present identity or is no longer held. */
  #commit(): Promise<void> {
    this.#isTentative = false;
    return this.#writeAll();
  }

  /** @throws RaftError on resource exhaustion. */
  async #writeAll(holds = this.#holds()): Promise<void> {
    const results = await Promise.allSettled(holds.map((hold) => this.#write(hold)));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  /** @throws RaftError if the copy was not written, but the hold continues. */
  async #write(hold: Hold): Promise<void> {
    const method = this.#isTentative ? "prepare" : "write";
    await hold.disk.write(copyFor(this.#identity, hold.directory), method).catch((error: unknown) => {
      if (hold.disk.hold === hold) throw error;
    });
  }

  /** At least half of the peers' directories must record that an id is taken, so that every later majority sees it. */
  #refuseMinority(id: string): void {
    const born = Object.values(this.#identity.peers).filter((peer) => peer.born);
    const present = born.filter((peer) => this.#findHold(homeOf(this.#identity, peer)) !== undefined);
    if (present.length * 2 >= born.length) return;
    throw new RaftError(
      "ERR_MEMBERSHIP",
      `${id} cannot be added while the directories of most peers are absent or full; bring them back, or remove those peers`,
    );
  }

  /** The directory of the peer `beside`, or else the one with the fewest peers. */
  #choose(beside: string | undefined): Hold {
    if (beside !== undefined) return this.#holdOf(beside);
    const count = ({ directory }: Hold) => peersIn(this.#identity, directory).length;
    const [emptiest] = this.#holds().sort((one, other) => count(one) - count(other));
    if (emptiest === undefined) throw absent([...this.#disks.keys()].join(", "), "none of them can be used");
    return emptiest;
  }

  /** The cluster's directory at a path. An empty one becomes a new directory of the cluster. */
  async #initialize(path: string): Promise<Hold> {
    const isNew = !this.#disks.has(path);
    if (isNew) this.#refuseNested(path);
    const disk = this.#diskAt(path);
    // The directory may have been emptied a moment ago.
    if (disk.hold !== undefined) await disk.write(copyFor(this.#identity, disk.hold.directory)).catch(() => {});
    try {
      if (disk.hold === undefined) await this.#take(disk, true);
      if (disk.hold === undefined) throw disk.failure;
      this.#named.add(path);
      return disk.hold;
    } catch (cause) {
      if (isNew) {
        this.#disks.delete(path);
        disk.close().catch(() => {});
      }
      if (isShortage(cause) || (cause as RaftError).code === "ERR_STORAGE_FULL") throw cause;
      const why = (cause as Error).message.replace(/\. If its disk .*/, "");
      const message = `directory: expected an empty directory or one of this cluster, got ${path}: ${why}`;
      throw new RaftError("ERR_INVALID_OPTION", message, { cause });
    }
  }

  /** Nested directories fail together, and the inner one may be deleted with the folder of a peer. */
  #refuseNested(path: string): void {
    const known = [...this.#disks.keys(), ...pathsOfPeers(this.#identity)];
    const nested = known.find((other) => other !== path && overlap(path, other));
    if (nested === undefined) return;
    throw new RaftError(
      "ERR_INVALID_OPTION",
      `directory: expected a path that neither lies inside nor contains the cluster's directory ${nested}, got ${path}`,
    );
  }

  /** Locks a directory, and merges its copy of `cluster.json`. */
  async #take(disk: Disk, orEmpty: boolean): Promise<void> {
    const copy = await disk.take({ cluster: this.#identity.cluster, orEmpty });
    if (disk.hold !== undefined || this.#isClosed || (copy === undefined && !orEmpty)) return;
    const directory = copy === undefined ? randomUUID() : directoryIdOf(copy);
    const twin = this.#findHold(directory);
    if (twin !== undefined) {
      await disk.call("drop");
      throw absent(disk.path, `it is a copy of ${twin.disk.path}`);
    }
    const identity = copy === undefined ? this.#identity : mergeCopy(this.#identity, copy, disk.path);
    this.#known = { ...identity, directories: { ...identity.directories, [directory]: disk.path } };
    disk.begin(directory);
    await this.#writeAll();
  }

  #tick(): void {
    for (const disk of this.#disks.values()) disk.tick();
    if (this.#known === undefined || this.#isClosed) return;
    for (const path of new Set([...this.#disks.keys(), ...pathsOfPeers(this.#known)])) {
      try {
        this.#diskAt(path);
      } catch {
        // No thread can be started at present. The next tick tries again.
      }
    }
    // The disk records why it is absent.
    for (const disk of this.#disks.values()) if (!disk.hold && disk.isIdle) this.#take(disk, false).catch(() => {});
  }

  #updateGuard(): void {
    if (this.#guard === undefined) return;
    const homes = Object.keys(this.#identity.peers).map((id) => this.#directoryOf(id));
    const moments = homes.flatMap((home) => this.#findHold(home)?.disk.confirmedAt ?? []);
    const [oldest] = moments.sort((one, other) => msSince(other) - msSince(one));
    if (oldest !== undefined && moments.length === homes.length) this.#guard.fence.open(oldest);
    else this.#guard.fence.close();
    const taken = homes
      .flatMap((home) => this.#lastDiskOf(home) ?? [])
      .filter(({ hold, failure }) => hold === undefined && failure.code === "ERR_DIRECTORY_IN_USE");
    if (taken[0] !== undefined && taken.length >= majority(homes.length)) this.#guard.onTaken(taken[0].failure);
  }
}
