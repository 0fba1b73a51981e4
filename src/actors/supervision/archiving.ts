import type { Archiver } from "../../archive/archiver.ts";
import { openArchiver } from "../../archive/open-archiver.ts";
import { forgetAbort, whenAborted } from "../../base/abort.ts";
import { errorData } from "../../base/error-data.ts";
import type { ArchiveAnswer } from "../../client/archived.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { ArchiveCell } from "../shared/archive-cell.ts";
import type { Limits } from "./operation.ts";
import { type LogSources, PeerLogs } from "./peer-logs.ts";

// Only a cluster with the option `archive` loads this module.

export interface ArchivingOptions extends Omit<Parameters<typeof openArchiver>[0], "log"> {
  /** The memory of the cluster's `ArchiveCell`. */
  readonly cell: SharedArrayBuffer;
  readonly peers: LogSources;
}

/** An archiver that reads the peers' logs, and the calls that wait for it. */
export class Archiving {
  readonly archiver: Archiver;

  /** Call this before any peer starts. @throws RaftError as `openArchiver` does. */
  static async open({ cell, peers, ...options }: ArchivingOptions): Promise<Archiving> {
    return new Archiving(await openArchiver({ ...options, log: new PeerLogs(new ArchiveCell(cell), peers) }));
  }

  private constructor(archiver: Archiver) {
    this.archiver = archiver;
  }

  /** `Archiver.archived` with a timeout. Without `timeoutMs` there is none. See `ArchiveRequest.onlyIfBehind`. */
  async archived({ signal, timeoutMs }: Limits, onlyIfBehind: boolean, isReadOnly: boolean): Promise<ArchiveAnswer> {
    if (onlyIfBehind && this.archiver.isUpToDate) return { isArchived: true };
    const over = new AbortController();
    const end = () => over.abort();
    const timer = timeoutMs === undefined ? undefined : setTimeout(end, timeoutMs);
    whenAborted(signal, end);
    try {
      await this.archiver.archived(over.signal, isReadOnly);
      return { isArchived: true };
    } catch (error) {
      if (!over.signal.aborted) throw error;
      const { lastFailure } = this.archiver;
      return { isArchived: false, lastFailure: lastFailure && errorData(lastFailure, "ERR_ARCHIVE_FAILED") };
    } finally {
      clearTimeout(timer);
      forgetAbort(signal, end);
    }
  }
}
