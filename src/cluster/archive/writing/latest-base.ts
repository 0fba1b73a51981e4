import { RaftError } from "../../../base/errors/errors.ts";
import { checkBase, findManifest } from "../base.ts";
import { type ArchiveEnd, listAndProbe } from "../catalog.ts";
import { type ArchiveFiles, DamagedFile } from "../files.ts";
import { type BaseName, type Manifest, pieceFile } from "../format.ts";
import { recordedLoss, recordLoss, searchLog, searchPieces } from "./search.ts";
import type { Writers } from "./writers.ts";

/** A base that was complete when it was listed. */
export interface CompleteBase {
  readonly name: BaseName;
  readonly manifest: Manifest;
}

/** What a writer knows of the base from which a restore reaches the end of its archive. */
export class LatestBase {
  readonly #files: ArchiveFiles;
  readonly #writers: Writers;
  readonly #warn: (warning: RaftError) => void;
  /** The ids of the bases that lack a file. They stay listed, and must not become the latest again. */
  readonly #lost = new Set<string>();
  #base: CompleteBase | undefined;
  /** Whether this run has found out if the store honours conditional writes. */
  #isProbed = false;

  constructor(files: ArchiveFiles, writers: Writers, warn: (warning: RaftError) => void) {
    this.#files = files;
    this.#writers = writers;
    this.#warn = warn;
  }

  /** Undefined if there is none, or a file of it or a segment after it was found missing. */
  get current(): CompleteBase | undefined {
    return this.#base;
  }

  /** Whether its manifest has been deleted, as when the archive was emptied. False if there is no base. */
  async isGone(): Promise<boolean> {
    return this.#base !== undefined && (await this.#files.get(pieceFile(this.#base.name.id, 0))) === undefined;
  }

  /** Takes the archive's last base. */
  async findIn({ bases, unlisted }: ArchiveEnd): Promise<void> {
    const name = bases.at(-1);
    if (name === undefined) this.#base = undefined;
    else await this.adopt(name, !unlisted.includes(name));
  }

  /**
   * Looks for missing pieces, and for missing segments up to `head`. That takes long, so it may run beside all else.
   * @param onLoss called as soon as a new base is needed.
   */
  async search(head: number, onLoss: () => void): Promise<void> {
    const files = this.#files;
    const writers = this.#writers;
    const name = this.#base?.name;
    if (name === undefined) return;
    const report = async (damage: DamagedFile | undefined) => {
      if (damage === undefined) return;
      void recordLoss(files, writers, name, damage);
      // Retention may have deleted a base that was superseded meanwhile. An emptied archive is left to
      // `Sequence.check`.
      if ((await this.isGone()) || this.#base?.name.id !== name.id) return;
      this.#lose(name, damage);
      onLoss();
    };
    const searches = [searchPieces(files, name), searchLog(files, writers, name, head)];
    const outcomes = await Promise.allSettled(searches.map((search) => search.then(report)));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }

  /** Takes the base with which a segment has just begun a history, and lists it. */
  begin(base: CompleteBase): Promise<void> {
    // The segment names it, so it counts already. Upkeep polls while it is being listed, and would upload another.
    this.#base = base;
    return this.adopt(base.name);
  }

  /** Makes a base the latest one, and lists it, if it is complete. The pieces of a listed one are left to `search`. */
  async adopt(name: BaseName, isListed = false): Promise<void> {
    const manifest = await (isListed ? findManifest : checkBase)(this.#files, name.id);
    if (manifest instanceof DamagedFile) return this.#lose(name, manifest);
    if (!isListed) await this.#list(name);
    // The store is full, the writer restarts, and the probe is refused. Only retention frees space, and it waits for this.
    else if (!this.#isProbed) await this.#list(name).catch(() => {});
    const loss = this.#lost.has(name.id) ? undefined : await recordedLoss(this.#files, this.#writers, name);
    if (loss !== undefined) return this.#lose(name, loss);
    this.#base = this.#lost.has(name.id) ? undefined : { name, manifest };
  }

  /** No restore from the latest base can reach the end of the archive without this file. */
  #lose({ id }: BaseName, { code, message }: DamagedFile): void {
    this.#lost.add(id);
    this.#base = undefined;
    const advice = "Check that nothing else deletes the archive's files";
    this.#warn(new RaftError(code, `${message}, so a new base is uploaded. ${advice}`));
  }

  /** Lists a base. The first one also reveals whether the store can fence a writer. */
  async #list(base: BaseName): Promise<void> {
    const isConditional = await listAndProbe(this.#files, base);
    if (!isConditional && !this.#isProbed) {
      const problem = `the store of ${this.#files.url} ignores conditional writes (If-None-Match)`;
      const advice = "Two writers would overwrite each other's files, and no takeover is possible. Run only one";
      this.#warn(new RaftError("ERR_ARCHIVE_FAILED", `${problem}. ${advice}, or use another store`));
    }
    this.#isProbed = true;
  }
}
