import { access } from "node:fs/promises";
import type { RaftError, RaftErrorCode } from "../../base/errors.ts";
import { membersOf } from "../../raft/configurations.ts";
import type { PeerId } from "../../raft/message.ts";
import { codeOf } from "../../storage/files/sync.ts";
import { dataFile } from "../../storage/lmdb/lmdb-file.ts";
import { clearInterval, performance, setInterval } from "../../timers.ts";
import { type EventData, errorData } from "../shared/protocol.ts";
import type { Membership } from "./membership.ts";
import type { PeerLifecycle } from "./peer-lifecycle.ts";
import { isReplacement, nextReplacement, rootOf } from "./replacement-names.ts";

/** The failures that a new store cures. An absent directory is not one: its store may come back. */
const REPAIRABLE: readonly RaftErrorCode[] = ["ERR_STORAGE_LOST", "ERR_STORAGE_CORRUPT", "ERR_DIVERGED"];
const CHECK_MS = 1_000;
/** The pause after a failed repair. It doubles with each further one. */
const BACKOFF_MS = { first: 1_000, longest: 300_000 } as const;

/** What a {@link Repairer} needs from the supervisor's thread. */
export interface RepairerOptions {
  readonly peers: ReadonlyMap<PeerId, PeerLifecycle>;
  readonly membership: Membership;
  readonly emit: (event: EventData) => void;
}

/**
 * Replaces the peers whose stores are lost, corrupt or diverged, one at a time. The replacement has a new id, so it
 * inherits no vote and no acknowledgement, and the leader fills it. The damaged folder is kept.
 */
export class Repairer {
  readonly #options: RepairerOptions;
  readonly #damaged = new Set<PeerId>();
  /** The peers whose files are being looked for. On a hung disk that never ends, and must not be repeated. */
  readonly #probing = new Set<PeerId>();
  #timer: NodeJS.Timeout | undefined;
  #isBusy = false;
  #failures = 0;
  #notBefore = 0;

  constructor(options: RepairerOptions) {
    this.#options = options;
  }

  /** Call this when the cluster has started. */
  start(): void {
    this.#timer = setInterval(() => {
      for (const [id, peer] of this.#options.peers) void this.#probe(id, peer);
      void this.#repair();
    }, CHECK_MS);
    void this.#repair();
  }

  /** A repair in progress ends with `Membership.stop`. */
  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  take(event: EventData): void {
    if (event.type === "given-up" && REPAIRABLE.includes(event.error.code)) this.#damaged.add(event.peer);
    else if (event.type === "up") this.#damaged.delete(event.peer);
    else return;
    void this.#repair();
  }

  /**
   * A peer keeps writing to files that were deleted. Its restart finds out whether the store or the disk has gone. That
   * also ends its access to the data, so it waits until the others can do without it.
   */
  async #probe(id: PeerId, peer: PeerLifecycle): Promise<void> {
    if (!peer.isUp || this.#probing.has(id)) return;
    this.#probing.add(id);
    const isGone = await access(dataFile(peer.path)).then(
      () => false,
      (error: unknown) => codeOf(error) === "ENOENT",
    );
    this.#probing.delete(id);
    const { leadership } = this.#options.membership;
    const isDue = () => isGone && peer.isUp && this.#timer !== undefined && leadership.hasMajorityWithout(id);
    if (this.#isBusy || !isDue()) return;
    this.#isBusy = true;
    const restart = async () => {
      if (isDue()) await peer.crash().then(() => peer.start());
    };
    // A failure to start is reported as an event.
    await leadership.endIfSpare(id, restart).catch(() => {});
    this.#isBusy = false;
    await this.#repair();
  }

  async #repair(): Promise<void> {
    if (this.#isBusy || this.#timer === undefined || performance.now() < this.#notBefore) return;
    const { emit } = this.#options;
    const job = this.#nextJob();
    if (job === undefined) return;
    const { peer, replacement } = job;
    this.#isBusy = true;
    emit({ type: "repair", peer, stage: "started" });
    try {
      const { id, kept } = await this.#replace(peer, replacement);
      this.#failures = 0;
      emit({ type: "repair", peer, stage: "done", replacement: id, kept });
    } catch (error) {
      this.#notBefore = performance.now() + Math.min(BACKOFF_MS.longest, BACKOFF_MS.first * 2 ** this.#failures++);
      if (this.#timer !== undefined)
        emit({ type: "repair", peer, stage: "failed", error: errorData(error, "ERR_MEMBERSHIP") });
    }
    this.#isBusy = false;
  }

  /** @returns no successor if an earlier change, which the repair had to wait for, has removed the peer. */
  async #replace(peer: PeerId, id: PeerId | undefined): Promise<Partial<Awaited<ReturnType<Membership["replace"]>>>> {
    const { membership } = this.#options;
    const isRemoved = () => membership.configuration.removed.includes(peer);
    if (id !== undefined && isRemoved()) {
      await membership.promote(id);
      return { id };
    }
    return membership.replace(peer, { id, keepFolder: true }).catch((error: RaftError) => {
      if (error.code === "ERR_UNKNOWN_PEER" && isRemoved()) return {};
      throw error;
    });
  }

  /** Nothing is done without a healthy majority: the damaged stores may then hold the only copy of a committed entry. */
  #nextJob(): { readonly peer: PeerId; readonly replacement: PeerId | undefined } | undefined {
    const { configuration, leadership } = this.#options.membership;
    const { voters, learners, removed } = configuration;
    if (!leadership.hasMajorityWithout(undefined)) return undefined;
    const members = membersOf(configuration);
    for (const id of this.#damaged) if (!members.includes(id) && !this.#options.peers.has(id)) this.#damaged.delete(id);
    const used = this.#options.membership.usedIds();
    // Learners first: a damaged one may be the replacement that a voter is waiting for.
    const peer = [...learners, ...voters].find((id) => this.#damaged.has(id));
    const waiting = learners.filter((id) => isReplacement(id) && leadership.isAvailable(id));
    if (peer !== undefined && learners.includes(peer)) {
      return { peer, replacement: isReplacement(peer) ? nextReplacement(peer, used) : undefined };
    }
    if (peer !== undefined) {
      return { peer, replacement: waiting.find((id) => rootOf(id) === rootOf(peer)) ?? nextReplacement(peer, used) };
    }
    // The process has died during a repair. The damaged voter may have been removed, or may run again, since a start
    // does not always verify its store.
    for (const replacement of waiting) {
      const isRelated = (id: PeerId) => rootOf(id) === rootOf(replacement);
      const former = voters.find(isRelated) ?? removed.findLast(isRelated);
      if (former !== undefined) return { peer: former, replacement };
    }
    return undefined;
  }
}
