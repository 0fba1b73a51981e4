import { invariant, RaftError } from "../../../base/errors/errors.ts";
import type { Batch } from "../../../raft/entry.ts";
import type { BackupHeader } from "../../../storage/backup/backup-format.ts";
import type { BackupPart, OpenBackup } from "../../../storage/backup/read-backup.ts";
import { formerOf, type Members } from "../../backup/make-cluster.ts";
import { BaseUpload, readBase } from "../base.ts";
import type { Catalog } from "../catalog.ts";
import { type ArchiveFiles, DamagedFile } from "../files.ts";
import { type BaseName, baseFile, type Manifest, type Segment, type TakeoverHeader } from "../format.ts";
import { type End, History, setbacksSeenAt } from "../history.ts";
import type { OnTakeover } from "../takeover-note.ts";
import { findLogEnd } from "../writing/log-end.ts";
import { RestoredMembers } from "../writing/members.ts";
import { confirm, fence } from "./takeover.ts";

/** For how long the old writer's retention spares the base of a takeover that goes back. */
const UPLOAD_MS = 86_400_000;

/** How far a restore from an archive has come. */
export interface RestoreProgress {
  /** The bytes that it has read from the archive. */
  readonly bytes: number;
  /** The time whose state it has reached. While it reads the base, that of the base. */
  readonly time: Date;
}

/** What is restored. */
export interface RestoreGoal {
  /** Infinity for the latest state. */
  readonly at: number;
  /** The id of the new cluster, if that takes the archive over. */
  readonly successor: string | undefined;
  /**
   * Called when all parts that exist have been handed over, and before a takeover. It throws to prevent that.
   * @returns the peers of the new cluster.
   */
  readonly accept?: ((header: BackupHeader) => Promise<Members>) | undefined;
  readonly onTakeover?: OnTakeover | undefined;
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined;
}

/** Thrown by the parts of an {@link ArchivedBackup} whose history ends before its time. */
export class HistoryEnded extends RaftError {
  readonly end: Exclude<End, { kind: "reached" }>;
  /** The latest time before that end whose state is known. */
  readonly time: number;

  constructor(end: HistoryEnded["end"], time: number) {
    super("ERR_STORAGE_CORRUPT", "the history ends early");
    this.end = end;
    this.time = time;
  }
}

/**
 * A base and the segments after it, as one backup. Where it ends is known only once it has been read, so its header is final
 * only then. A takeover happens between the last two parts: after everything that exists has been checked and handed over.
 */
export class ArchivedBackup implements OpenBackup {
  /** @throws DamagedFile of the base; HistoryEnded; RaftError as a takeover does. */
  readonly parts: AsyncIterable<BackupPart>;
  readonly #files: ArchiveFiles;
  readonly #catalog: Catalog;
  readonly #goal: RestoreGoal;
  readonly #history: History;
  /** The peers as of the parts so far. */
  readonly #members: RestoredMembers;

  constructor(files: ArchiveFiles, catalog: Catalog, base: BaseName, manifest: Manifest, goal: RestoreGoal) {
    this.#files = files;
    this.#catalog = catalog;
    this.#goal = goal;
    this.#history = new History(files.url, base, manifest, setbacksSeenAt(files.clock.wall(), catalog.latest));
    this.#members = new RestoredMembers(manifest.header);
    const parts = this.#read(base, manifest);
    const { at, successor } = goal;
    if (successor === undefined) this.parts = this.#copy(parts);
    else this.parts = Number.isFinite(at) ? this.#goBack(parts, successor) : this.#continue(parts, successor);
  }

  get header(): BackupHeader {
    const { began: _began, ...header } = this.#history.header;
    const { peers, began } = this.#members.current;
    return { ...header, peers, ...(began && { began }) };
  }

  async *#read(base: BaseName, manifest: Manifest): AsyncGenerator<BackupPart> {
    for await (const part of readBase(this.#files, base.id, manifest)) yield this.#reported(part);
    yield* this.#follow(this.#catalog.last);
    const { number, header } = this.#history;
    await this.#members.lookAhead(this.#files.segments(number + 1, this.#catalog.last), header.lastIndex);
  }

  async *#follow(last: number): AsyncGenerator<BackupPart> {
    const history = this.#history;
    for await (const segment of this.#files.segments(history.number + 1, last)) {
      const { batches, end } = history.advance(segment, this.#goal.at);
      if (!(segment instanceof DamagedFile)) this.#followMembers(segment, batches);
      if (batches.length > 0) yield this.#reported({ kind: "log", batches });
      if (end?.kind === "reached") return;
      if (end !== undefined) throw new HistoryEnded(end, history.time);
    }
  }

  /** The peers change with a takeover, and with the configurations in the log. @param batches those that are restored. */
  #followMembers(segment: Segment, batches: readonly Batch[]): void {
    if (segment.kind !== "log") return;
    const isPassed = this.#history.number === segment.number;
    if (isPassed && segment.members !== undefined) this.#members.onTakeover(segment.members);
    this.#members.onEntries(segment, batches);
  }

  #reported(part: BackupPart): BackupPart {
    this.#goal.onProgress?.({ bytes: this.#files.counts.read, time: new Date(this.#history.time) });
    return part;
  }

  async #accept(): Promise<Members> {
    return (await this.#goal.accept?.(this.header)) ?? this.#members.current;
  }

  async #fence(known: number, facts: Pick<TakeoverHeader, "cluster" | "from" | "base">) {
    this.#goal.onTakeover?.(this.#files.url, false);
    const takeover = await fence(this.#files, known, facts);
    this.#goal.onTakeover?.(this.#files.url, true);
    return takeover;
  }

  async *#copy(parts: AsyncIterable<BackupPart>): AsyncGenerator<BackupPart> {
    yield* parts;
    await this.#accept();
  }

  /** A successor of the latest state continues the same log, so it needs no base. */
  async *#continue(parts: AsyncIterable<BackupPart>, cluster: string): AsyncGenerator<BackupPart> {
    const [files, history] = [this.#files, this.#history];
    yield* parts;
    // What was written during a long restore is checked while the old writer still serves.
    yield* this.#follow((await findLogEnd(files, history.number)).end);
    const members = await this.#accept();
    const takeover = await this.#fence(history.number, { cluster, from: history.header.cluster });
    yield* this.#follow(takeover.number - 1);
    const before = history.latest ?? this.#catalog.latest;
    const start = this.#catalog.bases.findLast(({ after }) => after <= history.number);
    invariant(start !== undefined, () => "a history has no base");
    const position = before?.position ?? 0;
    const { lastTerm, header } = history;
    await confirm(files, takeover, before, history.takenOverAt, {
      start,
      position,
      members,
      lastTerm,
      lastIndex: header.lastIndex,
    });
  }

  /** A successor of an earlier state begins a history. Its base is complete before the takeover names it. */
  async *#goBack(parts: AsyncIterable<BackupPart>, cluster: string): AsyncGenerator<BackupPart> {
    const [files, history, catalog] = [this.#files, this.#history, this.#catalog];
    const upload = new BaseUpload(files, catalog.last, files.clock.wall() + UPLOAD_MS);
    let isUploaded = false;
    try {
      for await (const part of parts) {
        await upload.add(part);
        yield part;
      }
      const { peers, began } = await this.#accept();
      const header = { ...history.header, peers, began, cluster, former: formerOf(history.header) };
      await upload.finish({ header, lastTerm: history.lastTerm, position: 0 });
      isUploaded = true;
    } finally {
      if (!isUploaded) await upload.discard();
    }
    const { tail, latest } = catalog;
    const end = tail instanceof DamagedFile ? latest : tail;
    const from = end?.cluster ?? history.header.cluster;
    const takeover = await this.#fence(catalog.last, { cluster, from, base: upload.id });
    const start = { after: takeover.number, time: takeover.time, id: upload.id };
    await files.mark(baseFile(start));
    const { lastTerm, header } = history;
    await confirm(files, takeover, latest, end?.time ?? 0, {
      start,
      position: 0,
      lastTerm,
      lastIndex: header.lastIndex,
    });
  }
}
