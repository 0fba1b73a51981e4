import { invariant, RaftError, type RaftErrorCode } from "../../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { WRITERS_FILE } from "../../../cluster/archive/has-writers.ts";
import { blockedBy, type PurgeAnswer, type PurgeState } from "../../../cluster/client/purge.ts";
import type { ClusterDirectories } from "../../../cluster/directory/cluster-directories.ts";
import type { Space } from "../../../cluster/directory/peer-folders.ts";
import type { PeerId } from "../../../raft/message.ts";
import { delay } from "../../../timers.ts";
import type { StatusTable } from "../../shared/status-table.ts";
import type { ArchiveWaits } from "../archive-waits.ts";
import type { Limits, Operation } from "../operation.ts";
import type { Leadership } from "../peers/leadership.ts";
import type { PeerLifecycle } from "../peers/peer-lifecycle.ts";
import type { Membership } from "./membership.ts";

/** A purge fails, and deletes its successor, when less than this is free on its disk, so that the running peers can still write. */
const RESERVE_BYTES = 32 << 20;
/** How often a step looks for a peer that a full disk has stopped. */
const WATCH_MS = 100;
/** The errors after which a step is repeated. */
const TRANSIENT: readonly RaftErrorCode[] = [
  "ERR_TIMEOUT",
  "ERR_PEER_DOWN",
  "ERR_DIRECTORY_ABSENT",
  "ERR_ARCHIVE_FAILED",
];

export interface PurgerOptions {
  readonly peers: ReadonlyMap<PeerId, PeerLifecycle>;
  readonly statusTable: StatusTable;
  readonly membership: Membership;
  readonly leadership: Leadership;
  readonly directories: Pick<ClusterDirectories, "space" | "deleteLeftovers">;
  readonly archiving: ArchiveWaits | undefined;
  /** The URL of the archive to which the directory has last written, in this run or an earlier one. */
  readonly lastArchive: string | undefined;
}

/**
 * The steps of a purge. A store keeps old data in its log, its journal and its free pages, so each is replaced with a new one.
 *
 * Invariant: a peer that is created after all others have a snapshot at or after an index never receives an entry up to that
 * index, nor an earlier state, since an empty learner begins with its leader's snapshot. So exactly the peers that exist at
 * that moment must go. It does not matter who removes them, so purges, repairs and other changes may overlap.
 */
export class Purger {
  readonly #options: PurgerOptions;

  constructor(options: PurgerOptions) {
    this.#options = options;
  }

  /**
   * See `PurgeStep`.
   * @throws RaftError as `Membership.replace` does, unless the error is transient; `ERR_STORAGE_FULL`; `ERR_INVALID_OPTION`
   * if the directory has an archive, but this run does not.
   */
  async step(state: PurgeState, limits: Limits): Promise<PurgeAnswer> {
    this.#checkArchive();
    const over = new AbortController();
    const end = () => over.abort();
    whenAborted(limits.signal, end);
    try {
      return await Promise.race([this.#take(state, { ...limits, signal: over.signal }), this.#watchDisks(over.signal)]);
    } catch (error) {
      if (!(error instanceof RaftError && TRANSIENT.includes(error.code))) throw error;
      return blockedBy(error);
    } finally {
      forgetAbort(limits.signal, end);
      end();
    }
  }

  async #take(state: PurgeState, limits: Limits): Promise<PurgeState> {
    const { directories, archiving, leadership } = this.#options;
    switch (state.step) {
      case "begin":
        await this.#checkPeers();
        // This makes room, and finds an absent directory without a peer before anything is copied.
        await directories.deleteLeftovers();
        await this.#checkDisks([...this.#options.peers.keys()]);
        // A leader that has committed in its term knows of all acknowledged commands (§8).
        if ((await leadership.ask({ type: "settled" })) !== undefined) throw waiting("there is no leader");
        return { step: "snapshot", position: this.#committed };
      case "snapshot": {
        await this.#checkPeers();
        const segment = archiving?.segmentAfter(state.position) ?? 0;
        const peers = await this.#takeSnapshots(state.position);
        return { step: "replace", peers, total: peers.length, segment };
      }
      case "replace": {
        const replaced = await this.#replaceOne(state.peers, limits);
        const peers = state.peers.filter((id) => id !== replaced);
        return peers.length > 0 ? { ...state, peers } : { step: "delete", segment: state.segment };
      }
      case "delete":
        await directories.deleteLeftovers();
        return archiving === undefined ? { step: "done" } : { step: "archive", segment: state.segment };
      case "archive":
        archiving?.requireBase(state.segment);
        return { step: "done", ...archiving?.retention() };
      default:
        invariant(false, () => `a cluster has no step ${state.step} of a purge`);
    }
  }

  #checkArchive(): void {
    const { archiving, lastArchive } = this.#options;
    if (archiving === undefined && lastArchive !== undefined) throw archiveLeftOut(lastArchive);
  }

  get #committed(): number {
    const { peers, statusTable } = this.#options;
    return Math.max(...Array.from(peers.keys(), (id) => statusTable.status(id).commitIndex));
  }

  /** The peers that are not up. */
  get #idle(): PeerId[] {
    const { peers, statusTable } = this.#options;
    return [...peers.keys()].filter((id) => statusTable.status(id).state !== "up");
  }

  /** @throws RaftError `ERR_PEER_DOWN`, `ERR_STORAGE_FULL` or `ERR_DIRECTORY_ABSENT` unless all peers are up. */
  async #checkPeers(): Promise<void> {
    const { statusTable, directories } = this.#options;
    const [idle] = this.#idle.map((id) => statusTable.status(id));
    if (idle === undefined) return;
    await this.#checkDisks(this.#idle);
    await directories.space(idle.id).catch((error: RaftError) => {
      if (error.code === "ERR_DIRECTORY_ABSENT") throw error;
    });
    throw new RaftError("ERR_PEER_DOWN", `the peer ${idle.id} is ${idle.state}. Start, resume, replace or remove it`);
  }

  /** @returns the peers at a moment at which each has a snapshot of `index` or a later one. */
  async #takeSnapshots(index: number): Promise<PeerId[]> {
    const { peers, statusTable } = this.#options;
    const lagging = [...peers.keys()].find((id) => statusTable.status(id).lastApplied < index);
    if (lagging !== undefined) throw waiting(`the peer ${lagging} has not caught up`);
    // The iteration also visits the peers that are added meanwhile.
    for (const [id, peer] of peers) {
      if ((await peer.snapshot()) < index) throw waiting(`the peer ${id} has no recent snapshot`);
    }
    return [...peers.keys()];
  }

  /** Replaces one of these peers. @returns its id. */
  async #replaceOne(ids: readonly PeerId[], limits: Limits): Promise<PeerId> {
    const { membership, leadership, archiving, directories } = this.#options;
    await this.#checkPeers();
    archiving?.checkShipping();
    // An interrupted replacement is finished before its successor is replaced. The leader is last, so it hands over once.
    const ready = ids.filter((id) => !ids.some((other) => membership.successorOf(other) === id));
    const id = (ready.find((one) => one !== leadership.leader) ?? ready[0]) as PeerId;
    const watch = async (successor: PeerId) => checkSpace(successor, await directories.space(successor));
    const beforeRemoval = (operation: Operation) => this.awaitArchive(operation);
    await membership.renew(id, { watch, beforeRemoval }, limits).catch(async (error: RaftError) => {
      // The refusal is transient if a peer has gone down meanwhile.
      if (error.code === "ERR_MEMBERSHIP") await this.#checkPeers();
      throw error;
    });
    return id;
  }

  /**
   * Waits until any archive has all that is committed now, since a successor lacks the log before its snapshot. It
   * rejects during an outage, which would otherwise delay repairs, and if this run has left the archive out.
   */
  async awaitArchive(operation: Operation): Promise<void> {
    this.#checkArchive();
    const { archiving } = this.#options;
    const index = this.#committed;
    await operation.until(() => (archiving?.hasLog(index) === false ? "the archive" : undefined));
  }

  /** A peer without space restarts until it has some, and a step would wait for that. @throws RaftError `ERR_STORAGE_FULL` */
  async #watchDisks(signal: AbortSignal): Promise<never> {
    for (;;) {
      await delay(WATCH_MS, undefined, { signal });
      await this.#checkDisks(this.#idle);
    }
  }

  /**
   * Measures the disks of these peers. Their events would be out of date for a purge that begins right after space was freed.
   * @throws RaftError `ERR_STORAGE_FULL`
   */
  async #checkDisks(ids: readonly PeerId[]): Promise<void> {
    for (const id of ids) {
      // The peer may have been retired meanwhile, or its directory may be absent.
      const space = await this.#options.directories.space(id).catch(() => undefined);
      if (space !== undefined) checkSpace(id, space);
    }
  }
}

function checkSpace(id: PeerId, { freeBytes }: Space): void {
  if (freeBytes >= RESERVE_BYTES) return;
  const need = `A purge needs room for about 2.5 times the live data, and ${RESERVE_BYTES >> 20} MiB`;
  throw new RaftError(
    "ERR_STORAGE_FULL",
    `purge: the disk of ${id} had only ${freeBytes >> 20} MiB left. ${need}. Free some space, and purge again`,
  );
}

function waiting(message: string): RaftError {
  return new RaftError("ERR_TIMEOUT", message);
}

function archiveLeftOut(url: string): RaftError {
  const problem = `purge: the directory has written to the archive ${url}, but its owner was started without the option archive`;
  const harm = "A purge would leave a gap in that archive, and the deleted data in its latest state";
  const advice = `Start with that option. If you no longer use the archive, stop the app and delete each file ${WRITERS_FILE}`;
  return new RaftError("ERR_INVALID_OPTION", `${problem}. ${harm}. ${advice}`);
}
