import { RaftError } from "../../../base/errors/errors.ts";
import type { ArchivedLog, LogPage } from "../../../cluster/archive/archived-log.ts";
import type { IsExpendable } from "../../../machine/expendable.ts";
import { parseBatches } from "../../../raft/entry.ts";
import type { PeerId } from "../../../raft/message.ts";
import { delay, performance } from "../../../timers.ts";
import type { ArchiveCell } from "../../shared/archive-cell.ts";
import type { PackedPage } from "../../shared/protocol.ts";
import type { PeerStatus } from "../../shared/status-table.ts";

/** How long a peer may take to answer, before the next one is asked. */
const ANSWER_MS = 2_000;
/** How long a read waits for a peer that may have the entry, such as one that is restarting. */
const PATIENCE_MS = 2_000;
const POLL_MS = 20;

/** The peers of a running cluster. */
export interface LogSources {
  statuses(): readonly PeerStatus[];
  /** See `PeerLifecycle.readLog`. */
  read(peer: PeerId, from: number, maxBytes: number, timeoutMs: number): Promise<PackedPage | undefined>;
}

/** The committed log, which is read from whichever peer has it. */
export class PeerLogs implements ArchivedLog {
  readonly isExpendable: IsExpendable | undefined;
  readonly #cell: ArchiveCell;
  readonly #sources: LogSources;
  /** The last peer that failed to answer. It is asked last. */
  #suspect: PeerId | undefined;

  constructor(cell: ArchiveCell, sources: LogSources, isExpendable?: IsExpendable) {
    this.isExpendable = isExpendable;
    this.#cell = cell;
    this.#sources = sources;
  }

  get committed(): number {
    return this.#cell.committed;
  }

  get required(): number {
    return this.#cell.required;
  }

  get hasProposals(): boolean {
    return this.#cell.hasProposals;
  }

  hold(index: number): void {
    this.#cell.hold = index;
  }

  async read(from: number, maxBytes: number): Promise<LogPage | undefined> {
    const hasCompacted = ({ firstIndex }: PeerStatus) => firstIndex > from;
    for (const deadline = performance.now() + PATIENCE_MS; performance.now() < deadline; await delay(POLL_MS)) {
      if (this.#sources.statuses().every(hasCompacted)) return undefined;
      for (const { id } of this.#holders(from)) {
        const page = await this.#sources.read(id, from, maxBytes, ANSWER_MS);
        if (page !== undefined) return { batches: parseBatches(page.bytes), previousTerm: page.previousTerm };
        this.#suspect = id;
      }
    }
    // A peer that stays down or behind must not keep the archive from beginning again with a base.
    if (this.#holders(from).length === 0 && this.#sources.statuses().some(hasCompacted)) return undefined;
    throw new RaftError("ERR_PEER_DOWN", `no peer that has entry ${from} of the log answers`);
  }

  /** The peers that can send an entry. Those that know of the most commits come first, and followers before the leader. */
  #holders(index: number): PeerStatus[] {
    const isSuspect = ({ id }: PeerStatus) => Number(id === this.#suspect);
    const isLeader = ({ role }: PeerStatus) => Number(role === "leader");
    return this.#sources
      .statuses()
      .filter(({ state, firstIndex, commitIndex }) => state === "up" && firstIndex <= index && index <= commitIndex)
      .sort((a, b) => isSuspect(a) - isSuspect(b) || b.commitIndex - a.commitIndex || isLeader(a) - isLeader(b));
  }
}
