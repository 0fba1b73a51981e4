import { access } from "node:fs/promises";
import { errorData } from "../../../base/errors/error-data.ts";
import { RaftError, type RaftErrorCode } from "../../../base/errors/errors.ts";
import { backoff } from "../../../base/time/backoff.ts";
import type { Space } from "../../../cluster/directory/peer-folders.ts";
import { isReplacement, nextReplacement, rootOf } from "../../../cluster/directory/replacement-names.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import { membersOf } from "../../../raft/configurations.ts";
import type { PeerId } from "../../../raft/message.ts";
import { codeOf } from "../../../storage/files/system-calls.ts";
import { dataFile } from "../../../storage/lmdb/lmdb-file.ts";
import { clearInterval, performance, setInterval } from "../../../timers.ts";
import type { Membership } from "../members/membership.ts";
import type { Leadership } from "../peers/leadership.ts";
import type { PeerLifecycle } from "../peers/peer-lifecycle.ts";
import { RepairRoom } from "./repair-room.ts";

/** The failures that a new store fixes. An absent directory is not one: its store may come back. */
const REPAIRABLE: readonly RaftErrorCode[] = ["ERR_STORAGE_LOST", "ERR_STORAGE_CORRUPT", "ERR_DIVERGED"];
const CHECK_MS = 1_000;
const FIRST_PAUSE_MS = 1_000;
/**
 * The backoff after a failed repair. An id stays in every later configuration, so attempts that consume one soon become
 * rare.
 */
const BACKOFF = {
  plain: { doublings: 1, longestMs: 300_000 },
  afterId: { doublings: 3, longestMs: 6 * 3_600_000 },
} as const;
/** How long the majority may be missing before that is reported. A restart takes less. */
const QUIET_MS = 5_000;

export interface RepairerOptions {
  readonly peers: ReadonlyMap<PeerId, PeerLifecycle>;
  readonly membership: Membership;
  readonly leadership: Leadership;
  /** See `ClusterDirectories.space`. */
  readonly space: (id: PeerId) => Promise<Space>;
  readonly emit: (event: EventData) => void;
}

/** The attempts to repair one peer. */
interface Job {
  readonly peer: PeerId;
  readonly room: RepairRoom;
  isRunning: boolean;
  /** The pause after the latest failure. 0 before the first, and after a success. */
  pauseMs: number;
  notBefore: number;
  /** When it last saw a healthy majority, or was created. */
  majorityAt: number;
  /** The code of the error that blocks the job, so that it is reported only once. */
  waitsFor: RaftErrorCode | undefined;
}

/**
 * Replaces the peers whose stores are lost, corrupt or diverged. The replacement has a new id, so it inherits no vote
 * and no acknowledgement, and the leader fills it. The damaged folder is kept.
 *
 * Each peer has its own job. A job joins the queue of changes only once it can begin, so one that waits blocks nothing
 * and uses no id.
 */
export class Repairer {
  readonly #options: RepairerOptions;
  readonly #damaged = new Set<PeerId>();
  /** The peers whose files are being looked for. On a hung disk that never ends, and must not be repeated. */
  readonly #probing = new Set<PeerId>();
  /** By the root of the peer's name, so that a peer and its replacements have one job. */
  readonly #jobs = new Map<string, Job>();
  #timer: NodeJS.Timeout | undefined;
  /** Whether a peer is being replaced. Free space that is measured meanwhile may be needed by that replacement. */
  #isBusy = false;

  constructor(options: RepairerOptions) {
    this.#options = options;
  }

  /** Call this when the cluster has started. */
  start(): void {
    this.#timer = setInterval(() => {
      for (const [id, peer] of this.#options.peers) void this.#probe(id, peer);
      this.#repair();
    }, CHECK_MS);
    this.#repair();
  }

  /** A repair in progress ends with `RunningOperations.stop`. */
  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  take(event: EventData): void {
    if (event.type === "given-up" && REPAIRABLE.includes(event.error.code)) this.#damaged.add(event.peer);
    else if (event.type === "up") this.#damaged.delete(event.peer);
    else return;
    this.#repair();
  }

  /**
   * A peer notices that its files were deleted when it saves, which an idle one never does. Its restart finds out
   * whether the store or the disk has gone. That also ends its access to the data, so it waits until the others form a
   * majority without it.
   */
  async #probe(id: PeerId, peer: PeerLifecycle): Promise<void> {
    if (!peer.isUp || this.#probing.has(id)) return;
    this.#probing.add(id);
    const isGone = await access(dataFile(peer.path)).then(
      () => false,
      (error: unknown) => codeOf(error) === "ENOENT",
    );
    const { leadership } = this.#options;
    const isDue = () => isGone && peer.isUp && this.#timer !== undefined && leadership.hasMajorityWithout(id);
    const restart = async () => {
      if (isDue()) await Promise.all([peer.crash(), peer.start()]);
    };
    // A failure to start is reported as an event.
    if (isDue()) await leadership.endIfSpare(id, restart).catch(() => {});
    this.#probing.delete(id);
  }

  #repair(): void {
    if (this.#timer === undefined) return;
    const due = this.#duePeers();
    for (const [root, { peer, isRunning, pauseMs, waitsFor }] of this.#jobs) {
      if (isRunning || due.get(root) === peer) continue;
      this.#jobs.delete(root);
      // Every process warns of a failure until the next event.
      if (pauseMs > 0 || waitsFor !== undefined) this.#options.emit({ type: "repair", peer, stage: "done" });
    }
    for (const [root, peer] of due) {
      const job = this.#jobs.getOrInsertComputed(root, () => this.#newJob(peer));
      if (this.#isBusy || job.isRunning || performance.now() < job.notBefore) continue;
      job.isRunning = true;
      void this.#attempt(job).finally(() => {
        job.isRunning = false;
      });
    }
  }

  #newJob(peer: PeerId): Job {
    const { peers, membership, leadership, space } = this.#options;
    const room = new RepairRoom(peer, {
      space,
      running: () => membersOf(membership.configuration).filter((id) => peers.get(id)?.isUp),
      leader: () => leadership.leader,
      pathOf: (id) => peers.get(id)?.path,
    });
    return {
      peer,
      room,
      isRunning: false,
      pauseMs: 0,
      notBefore: 0,
      majorityAt: performance.now(),
      waitsFor: undefined,
    };
  }

  async #attempt(job: Job): Promise<void> {
    const { membership, emit } = this.#options;
    const { peer } = job;
    if (!(await this.#canBegin(job)) || this.#isBusy || this.#timer === undefined) return;
    this.#isBusy = true;
    job.waitsFor = undefined;
    const ids = new Set(membership.usedIds()).size;
    emit({ type: "repair", peer, stage: "started" });
    try {
      const { id, kept } = await this.#replace(job);
      job.pauseMs = 0;
      emit({ type: "repair", peer, stage: "done", replacement: id, kept });
    } catch (error) {
      const { doublings, longestMs } = new Set(membership.usedIds()).size > ids ? BACKOFF.afterId : BACKOFF.plain;
      job.pauseMs = backoff([job.pauseMs, longestMs], doublings) || FIRST_PAUSE_MS;
      job.notBefore = performance.now() + job.pauseMs;
      this.#report(peer, error);
    }
    this.#isBusy = false;
  }

  /** Nothing is done without a healthy majority: the damaged stores may then hold the only copy of a committed entry. */
  async #canBegin(job: Job): Promise<boolean> {
    const { membership, leadership } = this.#options;
    const { peer, room } = job;
    try {
      if (!leadership.hasMajorityWithout(undefined)) {
        if (performance.now() < job.majorityAt + QUIET_MS) return false;
        throw noMajority(membership.configuration.voters);
      }
      job.majorityAt = performance.now();
      if (membership.configuration.removed.includes(peer)) return true;
      // A replacement that has failed before a crash may hold the space that the next one needs.
      for (const id of this.#replacementsOf(peer)) {
        if (!leadership.isAvailable(id)) await membership.remove(id);
      }
      // A successor that is already catching up skips the space check: it is either finished or deleted.
      if (this.#successorOf(peer) === undefined) await room.check();
      return true;
    } catch (error) {
      const { code } = error as RaftError;
      if (job.waitsFor !== code) this.#report(peer, error);
      job.waitsFor = code;
      return false;
    }
  }

  #report(peer: PeerId, error: unknown): void {
    if (this.#timer === undefined) return;
    this.#options.emit({ type: "repair", peer, stage: "failed", error: errorData(error, "ERR_MEMBERSHIP") });
  }

  /** @returns no successor if an earlier change, which the repair had to wait for, has removed the peer. */
  async #replace({ peer, room }: Job): Promise<Partial<Awaited<ReturnType<Membership["replace"]>>>> {
    const { membership } = this.#options;
    const isRemoved = () => membership.configuration.removed.includes(peer);
    const found = this.#successorOf(peer);
    if (found !== undefined && isRemoved()) {
      await membership.promote(found);
      return { id: found };
    }
    // A name of this kind says that the peer is to be a voter.
    const isNamed = isReplacement(peer) || membership.configuration.voters.includes(peer);
    const id = found ?? (isNamed ? nextReplacement(peer, membership.usedIds()) : undefined);
    return membership.replace(peer, { id, kind: "repair", watch: room.watch() }).catch((error: RaftError) => {
      if (error.code === "ERR_UNKNOWN_PEER" && isRemoved()) return {};
      throw error;
    });
  }

  #successorOf(peer: PeerId): PeerId | undefined {
    const { membership, leadership } = this.#options;
    return this.#replacementsOf(peer).find((id) => leadership.isAvailable(id)) ?? membership.successorOf(peer);
  }

  /** The learners that repairs have added in place of a peer. */
  #replacementsOf(peer: PeerId): PeerId[] {
    const { learners } = this.#options.membership.configuration;
    return learners.filter((id) => id !== peer && isReplacement(id) && rootOf(id) === rootOf(peer));
  }

  /** The peers to replace, by the roots of their names. */
  #duePeers(): Map<string, PeerId> {
    const { membership, leadership } = this.#options;
    const { configuration } = membership;
    const { voters, learners, removed } = configuration;
    const members = membersOf(configuration);
    for (const id of this.#damaged) if (!members.includes(id) && !this.#options.peers.has(id)) this.#damaged.delete(id);
    const damaged = [...voters, ...learners].filter((id) => this.#damaged.has(id));
    // The process has died during a repair. The damaged voter may have been removed, or may run again, since a start
    // does not always verify its store.
    const unfinished = learners.filter((id) => isReplacement(id) && leadership.isAvailable(id));
    const due = new Map<string, PeerId>();
    for (const id of [...damaged, ...unfinished]) {
      const isRelated = (other: PeerId) => rootOf(other) === rootOf(id);
      const voter = isReplacement(id) && learners.includes(id) ? voters.find(isRelated) : undefined;
      const peer = voter ?? (damaged.includes(id) ? id : removed.findLast(isRelated));
      if (peer !== undefined && !due.has(rootOf(id))) due.set(rootOf(id), peer);
    }
    return due;
  }
}

function noMajority(voters: readonly PeerId[]): RaftError {
  return new RaftError(
    "ERR_MEMBERSHIP",
    `the repair waits until a majority of the voters ${voters.join(", ")} is running. Start them, or bring their ` +
      "directories back. If their stores are lost, stop the cluster, and use flotilla rebuild or flotilla restore",
  );
}
