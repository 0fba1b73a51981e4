import type { IsExpendable } from "../../machine/expendable.ts";
import type { Batch } from "../../raft/entry.ts";

/** How a cluster is archived; see `ArchiveOptions`. */
export interface ArchiveSettings {
  /** As `archiveUrl` returns it. */
  readonly url: string;
  readonly everyMs: number;
  readonly retainMs: number;
  readonly restore: boolean | "required";
  readonly maxLogBytes: number;
  /** Undefined if it was not given. */
  readonly wait?: "none" | "work" | "all" | undefined;
}

/** Whether anything waits for the archive. Every conflict in it then ends the app, since that wait would never end. */
export function waitsForArchive(settings: Pick<ArchiveSettings, "wait"> | undefined): boolean {
  return settings?.wait === "work" || settings?.wait === "all";
}

/** Committed entries. The first batch begins with the entry that was asked for. */
export interface LogPage {
  readonly batches: readonly Batch[];
  /** The term of the entry before them. */
  readonly previousTerm: number;
}

/** The log of a running cluster, as its archiver reads it. */
export interface ArchivedLog {
  /**
   * An index that is committed, and no lower than that of any acknowledged command, of this run or an earlier one. It is 0
   * until a leader has committed an entry in this run. Reading it wakes no peer.
   */
  readonly committed: number;
  /** At most `committed`, and 0 only if that is. All entries after it, up to `committed`, are expendable. */
  readonly required: number;
  /** Undefined if no entry is. */
  readonly isExpendable?: IsExpendable | undefined;
  /**
   * Whether a read-only owner's peers have received a command that is not expendable. It is true before that command is
   * acknowledged.
   */
  readonly hasProposals: boolean;
  /**
   * Reads at least one entry, and about `maxBytes` at most.
   * @param from at most `committed`.
   * @returns undefined if the peers have compacted that entry.
   * @throws RaftError if no peer that has it answers now.
   */
  read(from: number, maxBytes: number): Promise<LogPage | undefined>;
  /**
   * Makes the peers keep the entries after this index, while those fit into `maxLogBytes`. Infinity releases all. Until
   * the first call it is 0.
   */
  hold(index: number): void;
}
