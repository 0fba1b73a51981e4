import { RaftError } from "../../base/errors/errors.ts";
import { hasWriters } from "../../cluster/archive/has-writers.ts";
import type { Archiver } from "../../cluster/archive/writing/archiver.ts";
import type { Writers } from "../../cluster/archive/writing/writers.ts";
import type { ClusterCondition } from "../../cluster/monitoring/cluster-condition.ts";
import type { SupervisorData } from "../shared/protocol.ts";
import type { ArchiveWaits, ArchiveWaitsOptions } from "./archive-waits.ts";

/** What the archive needs from its supervisor. */
export interface ArchivingHost extends Pick<ArchiveWaitsOptions, "stored" | "peers" | "report" | "onTakeover"> {
  /** Whether the cluster is starting or running, and so may write to its directory. */
  readonly isActive: () => boolean;
}

/** A cluster's archive, and its directory's history of archives. Their code is loaded only if there is one of them. */
export class Archiving {
  /** Undefined without the option `archive`, and until it is open. */
  waits: ArchiveWaits | undefined;
  /** Undefined unless the directory has or has had an archive, and until the start has checked it. */
  history: Writers | undefined;
  readonly #data: SupervisorData;
  readonly #host: ArchivingHost;

  constructor(data: SupervisorData, host: ArchivingHost) {
    this.#data = data;
    this.#host = host;
  }

  get archiver(): Archiver | undefined {
    return this.waits?.archiver;
  }

  get condition(): ClusterCondition["archive"] {
    const [{ archive }, { archiver }] = [this.#data.settings, this];
    if (archive === undefined || archiver === undefined) return undefined;
    const { status, lastFailure, upkeepFailure } = archiver;
    return { lagMs: status.lagMs, everyMs: archive.everyMs, failure: lastFailure?.message, upkeepFailure };
  }

  /** @throws RaftError `ERR_INVALID_OPTION` if there is no archive. */
  required(): ArchiveWaits {
    if (this.waits !== undefined) return this.waits;
    throw new RaftError("ERR_INVALID_OPTION", "the cluster has no archive");
  }

  /**
   * Every start updates the history before its peers can compact the log, also one without the archive.
   * @throws RaftError as `openArchiver` does; `ERR_STOPPED` if the cluster has ended meanwhile.
   */
  async open(): Promise<void> {
    const { isActive, ...host } = this.#host;
    const settings = this.#data.settings.archive;
    if (settings !== undefined || (await hasWriters(Object.values((await host.stored()).present)))) {
      const writers = await (await import("../../cluster/archive/writing/open-writers.ts")).openWriters(host.stored);
      if (settings !== undefined) {
        const { ArchiveWaits } = await import("./archive-waits.ts");
        this.waits = await ArchiveWaits.open(this.#data, { ...host, settings, writers });
      }
      this.history = writers;
      await this.saveHistory();
    }
    if (isActive()) return;
    await this.archiver?.stop(false);
    throw new RaftError("ERR_STOPPED", "the cluster has ended while it was starting");
  }

  async saveHistory(): Promise<void> {
    if (this.#host.isActive()) await this.history?.save();
  }
}
