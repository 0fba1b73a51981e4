import { errorData } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import type { Archiver } from "../../cluster/archive/writing/archiver.ts";
import { openArchiver } from "../../cluster/archive/writing/open-archiver.ts";
import type { ArchiveAnswer } from "../../cluster/client/archived.ts";
import { expendableIn } from "../../machine/expendable.ts";
import { kindOfModule } from "../../machine/release/kinds.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { ArchiveCell } from "../shared/archive-cell.ts";
import type { SupervisorData } from "../shared/protocol.ts";
import type { Limits, Operation } from "./operation.ts";
import { type LogSources, PeerLogs } from "./peers/peer-logs.ts";

// Only a cluster with the option `archive` loads this module.

type ArchiverOptions = Parameters<typeof openArchiver>[0];

export interface ArchiveWaitsOptions extends Omit<ArchiverOptions, "log" | "machine" | "isReadOnly" | "replacesOwner"> {
  readonly peers: LogSources;
}

/** An archiver that reads the peers' logs, and the calls that wait for it. */
export class ArchiveWaits {
  readonly archiver: Archiver;
  readonly #cell: ArchiveCell;
  readonly #options: Pick<ArchiverOptions, "machine" | "report">;

  /** Call this before any peer starts. @throws RaftError as `openArchiver` does. */
  static async open({ settings, shared }: SupervisorData, { peers, ...given }: ArchiveWaitsOptions) {
    const [cell, machine] = [new ArchiveCell(shared.archive), settings.machine.module];
    const log = new PeerLogs(cell, peers, expendableIn(kindOfModule(machine)));
    const options = { ...given, log, machine, isReadOnly: settings.isReadOnly, replacesOwner: settings.replacesOwner };
    return new ArchiveWaits(await openArchiver(options), cell, options);
  }

  private constructor(archiver: Archiver, cell: ArchiveCell, options: ArchiverOptions) {
    this.archiver = archiver;
    this.#cell = cell;
    this.#options = options;
  }

  /**
   * Uploads the peers' snapshots of the entry at `index` as a base, and waits while that progresses. If an attempt fails or the
   * operation times out, it only warns: the snapshots are on disk, and the upload is retried.
   * @param isForStop whether the wait counts towards `Archiver.stopPatienceMs`, and ends with it.
   * @throws RaftError `ERR_ABORTED` or `ERR_STOPPED`.
   */
  async sendSnapshot(operation: Operation, index: number, isForStop = false): Promise<void> {
    const { archiver } = this;
    // An earlier outage may be over.
    const earlier = archiver.lastFailure;
    const attempt = () => {
      if (archiver.requestState(index)) return undefined;
      const failure = archiver.lastFailure;
      if (failure !== undefined && failure !== earlier) throw failure;
      if (isForStop && archiver.stopPatienceMs() <= 0) throw new RaftError("ERR_TIMEOUT", "its upload has stalled");
      return "the upload of a base";
    };
    try {
      // The base may use up the stop's patience, so the rest of the log must not wait for it.
      if (isForStop) archiver.hurry();
      await operation.until(attempt, () => archiver.status.bytes);
    } catch (error) {
      const cause = error as RaftError;
      if (cause.code === "ERR_ABORTED" || cause.code === "ERR_STOPPED") throw cause;
      const { machine, report } = this.#options;
      const problem = `the snapshot is on disk, but not in the archive, so a restore would replay commands`;
      const advice =
        "The old rules are still needed: do not raise appliesSince until snapshot() ends without this warning";
      const sentences = [`${problem}: ${cause.message}`, ...(kindOfModule(machine) === "own" ? [advice] : [])];
      report("warn", new RaftError("ERR_ARCHIVE_FAILED", sentences.join(". "), { cause }));
    }
  }

  // A purge polls the next four methods. They throw RaftError `ERR_ARCHIVE_FAILED` while it has to wait, and the reason for
  // which the archiver has ended, if it has.

  checkShipping(): void {
    const failure = this.archiver.shippingFailure;
    if (failure !== undefined) throw failing(failure);
  }

  /** Whether the archive has the log up to `index`. If not, that is sent at once. */
  hasLog(index: number): boolean {
    if ((this.#hurry()?.lastIndex ?? 0) >= index) return true;
    this.checkShipping();
    return false;
  }

  /** The number of a segment that has no entry up to `index`, once the earlier ones have them all. */
  segmentAfter(index: number): number {
    if (this.hasLog(index)) return (this.#hurry()?.number ?? 0) + 1;
    throw new RaftError("ERR_ARCHIVE_FAILED", "the archive does not have the latest commands yet");
  }

  /** Returns if a restore needs no segment before this one. Otherwise it requests a base. */
  requireBase(segment: number): void {
    this.#hurry();
    if (this.archiver.requestBase(segment)) return;
    const failure = this.archiver.lastFailure;
    throw failure ? failing(failure) : new RaftError("ERR_ARCHIVE_FAILED", "the archive does not have its base yet");
  }

  /** What ends a purge. `retainMs` is always finite, since it is sent to attached processes as JSON. */
  retention(): { readonly retainMs: number; readonly warning: string | undefined } {
    const warning = this.archiver.retainMs === undefined ? this.archiver.upkeepFailure : undefined;
    if (warning) this.#options.report("warn", new RaftError("ERR_ARCHIVE_FAILED", `purge: ${warning}`));
    return { retainMs: Math.min(this.archiver.retainMs ?? Infinity, Number.MAX_SAFE_INTEGER), warning };
  }

  /** A purge counts as a change, so the archiver of a read-only owner stops standing by. */
  #hurry(): ReturnType<Archiver["hurry"]> {
    this.#cell.publishProposal();
    return this.archiver.hurry();
  }

  /** `Archiver.archived` with a timeout. Without `timeoutMs` there is none. See `ArchiveRequest.onlyIfBehind`. */
  async archived({ signal, timeoutMs }: Limits, onlyIfBehind: boolean, isReadOnly: boolean): Promise<ArchiveAnswer> {
    if (onlyIfBehind && this.archiver.isUpToDate) return { isArchived: true };
    const over = new AbortController();
    const end = () => over.abort();
    const timer = timeoutMs === undefined ? undefined : setTimeout(end, timeoutMs);
    whenAborted(signal, end);
    try {
      // Such a request holds back a result, which must not reveal what the archive lacks.
      if (onlyIfBehind && isReadOnly) await this.archiver.awaitCoverage(over.signal);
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

/** The archiver retries after any failure, whatever its code. */
function failing(cause: RaftError): RaftError {
  return cause.code === "ERR_ARCHIVE_FAILED" ? cause : new RaftError("ERR_ARCHIVE_FAILED", cause.message, { cause });
}
