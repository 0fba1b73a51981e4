import { randomUUID } from "node:crypto";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { checkedText, isIntact } from "../../directory/checked-json.ts";
import type { LogSegment } from "../format.ts";
import { correctedBy, endsUpTo, type LogTerms, type TermEnd } from "./term-ends.ts";

/*
 * The rule: a directory continues an archive only if its history has the archive's last entry. By the Log Matching
 * Property it then has all earlier ones.
 *
 * Within one directory, a term and an index identify an entry. Two copies of a directory can reach the same ones, but only
 * in a term that began after the copy, since every start elects a leader. So each run draws an id, and records every term
 * in which it archives. A run and a term are what PostgreSQL calls a timeline, and where the term ends in this
 * directory's log is where its history leaves that timeline:
 *
 *     the writer   run A, term 4: 1 2 3 4 5 6    the archive ends with (A, 4, 6)
 *     a copy       run A, term 4: 1 2 3          its history has (A, 4) up to 3
 *                         term 5:       4 5 6 7  no later run can add to term 4
 *
 * The log is the authority for those ends, and the list keeps them beyond its compaction. It has only entries that the
 * directory has had. So a start that does not update it, as when it fails, or is of an earlier version, cannot make the
 * directory claim another history, or disown its own.
 */

/** Only the last writer of each archive matters. The others are kept in case a disk with an earlier archive returns. */
const MAX_WRITERS = 100;
/** The same for the terms of one writer. */
const MAX_TERMS = 8;

interface Writer {
  readonly id: string;
  readonly url: string;
  /** The terms in which its segments end, oldest first. Absent if an earlier version has recorded it. */
  readonly ends?: readonly TermEnd[] | undefined;
  /** Earlier versions record only this: the end of the log at their next start with an archive. */
  readonly lastIndex?: number | undefined;
}

/**
 * The `retainMs` of the last writing owner. Earlier versions drop it when they save the list, so it is never left over
 * from before their run.
 */
type Retention = { readonly url: string; readonly retainMs: number } | undefined;

/** The state of a search for the missing files of a base; see search.ts. Earlier versions drop it too. */
export interface Search {
  /** The id of the base. */
  readonly base: string;
  /** The number of the segment after which the search resumes. */
  readonly resumesAfter?: number | undefined;
  /** The name of a file that it has found missing. */
  readonly missing?: string | undefined;
}

interface Content {
  readonly writers: readonly Writer[];
  readonly retention?: Retention;
  /** It has several only while the copies on different disks disagree. */
  readonly searches?: readonly Search[] | undefined;
}

/** Where the list of writers is kept. */
export interface WriterStorage {
  /** The copies that can be read. */
  load(): Promise<readonly string[]>;
  /** Replaces the copies durably. @throws RaftError unless one was written. */
  save(text: string): Promise<void>;
}

/** The runs of a directory that have written to archives, and how far its history follows each. */
export class Writers {
  readonly cluster: string;
  /** The id of this run. */
  readonly id: string = randomUUID();
  readonly #storage: WriterStorage;
  #writers: readonly Writer[];
  #retention: Retention;
  #searches: Content["searches"];
  /** The latest term of this run that is durably recorded. */
  #savedTerm: number | undefined;
  /** Resolves when all saves so far have ended. */
  #saved: Promise<void> = Promise.resolve();
  /** The save that has not begun yet. Further calls share it. */
  #nextSave: Promise<void> | undefined;

  /**
   * Call it before the cluster starts.
   * @param readLog resolves to undefined if no log is sure to have every committed entry.
   */
  static async open(
    cluster: string,
    storage: WriterStorage,
    readLog: () => Promise<LogTerms | undefined>,
  ): Promise<Writers> {
    const byId = new Map<string, Writer>();
    const copies = (await storage.load()).flatMap((text) => contentOf(text, cluster));
    for (const writer of copies.flatMap(({ writers }) => writers)) {
      byId.set(writer.id, merged(writer, byId.get(writer.id) ?? writer));
    }
    const log = byId.size === 0 ? undefined : await readLog();
    const writers = Array.from(byId.values(), (writer) => (log ? { ...writer, ends: endsOf(writer, log) } : writer));
    const retentions = copies.map(({ retention }) => retention);
    const searches = onePerBase(copies.flatMap((copy) => copy.searches ?? []));
    return new Writers(cluster, storage, { writers, retention: retentions.reduce(longer, retentions[0]), searches });
  }

  private constructor(cluster: string, storage: WriterStorage, { writers, retention, searches }: Content) {
    this.#retention = retention;
    this.#searches = searches;
    this.cluster = cluster;
    this.#storage = storage;
    this.#writers = writers;
  }

  /** Whether this directory's history has the last entry of a segment. */
  owns(segment: Pick<LogSegment, "cluster" | "writer" | "lastTerm" | "lastIndex">): boolean {
    const { cluster, writer, lastTerm, lastIndex } = segment;
    if (cluster !== this.cluster) return false;
    // A takeover writes under the cluster's id, and every copy of that cluster begins with what it has restored.
    if (writer === cluster) return true;
    const run = this.#writers.find(({ id }) => id === writer);
    if (run?.ends === undefined) return run !== undefined && lastIndex <= (run.lastIndex ?? lastIndex);
    return run.ends.some((end) => end.term === lastTerm && lastIndex <= end.lastIndex);
  }

  /** The archive to which the latest run has written, or has tried to. */
  get lastUrl(): string | undefined {
    return this.#writers.at(-1)?.url;
  }

  /** Whether an earlier run has written to this archive, or has tried to. */
  hasWritten(url: string): boolean {
    return this.#writers.some((writer) => writer.url === url && writer.id !== this.id);
  }

  /** The `retainMs` that the last writing owner has recorded for this archive. */
  retainMsOf(url: string): number | undefined {
    return this.#retention?.url === url ? this.#retention.retainMs : undefined;
  }

  /** It never rejects. If the disks fail, the next segment's record saves the value. */
  async recordRetention(url: string, retainMs: number): Promise<void> {
    const before = this.retainMsOf(url);
    this.#retention = { url, retainMs: Math.min(retainMs, Number.MAX_SAFE_INTEGER) };
    if (this.#retention.retainMs !== before) await this.save();
  }

  /** What this run or an earlier one has recorded of its search for the files of a base. */
  searchOf(base: string): Search | undefined {
    return this.#searches?.find((search) => search.base === base);
  }

  /** Updates that, and forgets other bases. It never rejects. If the disks fail, the next segment's record saves it. */
  async recordSearch(change: Search): Promise<void> {
    const before = this.searchOf(change.base);
    const search = { ...before, ...change };
    if (search.resumesAfter === before?.resumesAfter && search.missing === before?.missing) return;
    this.#searches = [search];
    await this.save();
  }

  /**
   * Records the last entry of a segment. Call it before that is created. It waits for the disk only once in each term:
   * if the process dies before a later entry is saved, the next start finds that in the log.
   * @param head the archive's last segment. Its run and term are kept, however many attempts to write another fail.
   * @throws as `WriterStorage.save` does.
   */
  async record(url: string, end: TermEnd, head?: Pick<LogSegment, "writer" | "lastTerm">): Promise<void> {
    const own = this.#writers.find(({ id }) => id === this.id)?.ends ?? [];
    const ends = newest(joined([...own, end]), MAX_TERMS, ({ term }) => term === head?.lastTerm);
    const others = this.#writers.filter(({ id }) => id !== this.id);
    this.#writers = newest([...others, { id: this.id, url, ends }], MAX_WRITERS, ({ id }) => id === head?.writer);
    if (end.term === this.#savedTerm) return void this.save();
    await this.#write();
    this.#savedTerm = end.term;
  }

  /** Writes the list to each directory that is present. It never rejects, since the log still has what is not saved. */
  save(): Promise<void> {
    void this.#write();
    return this.#saved;
  }

  /** Resolves when no save is in flight. It never rejects. */
  get saved(): Promise<void> {
    return this.#saved;
  }

  #write(): Promise<void> {
    this.#nextSave ??= this.#saved.then(async () => {
      this.#nextSave = undefined;
      const content: Content = { writers: this.#writers, retention: this.#retention, searches: this.#searches };
      if (content.writers.length > 0) await this.#storage.save(checkedText({ cluster: this.cluster, ...content }));
    });
    this.#saved = this.#nextSave.catch(() => {});
    return this.#nextSave;
  }
}

function contentOf(text: string, cluster: string): Content[] {
  const content = unlessThrown(() => JSON.parse(text));
  return content && isIntact(content) && content.cluster === cluster ? [content] : [];
}

/** The longer of two disks' retentions. Either disk may be out of date, and the longer retention deletes less. */
function longer(one: Retention, other: Retention): Retention {
  return one && one.url === other?.url ? { ...one, retainMs: Math.max(one.retainMs, other.retainMs) } : undefined;
}

/** A record of a loss takes precedence over a record without one. */
function onePerBase(searches: readonly Search[]): Content["searches"] {
  const lossesLast = [...searches, ...searches.filter(({ missing }) => missing !== undefined)];
  const byBase = new Map(lossesLast.map((search) => [search.base, search]));
  return byBase.size === 0 ? undefined : [...byBase.values()];
}

/** Combines what two disks know of a run. One may have been absent for a while. */
function merged(one: Writer, other: Writer): Writer {
  const bounds = [one.lastIndex, other.lastIndex].filter((index) => index !== undefined);
  const ends = (one.ends ?? other.ends) && joined([...(one.ends ?? []), ...(other.ends ?? [])]);
  return { id: one.id, url: one.url, ends, lastIndex: bounds.length === 0 ? undefined : Math.min(...bounds) };
}

/** The latest end of each term, in order. */
function joined(ends: readonly TermEnd[]): TermEnd[] {
  const sorted = ends.toSorted((one, other) => one.term - other.term || one.lastIndex - other.lastIndex);
  return sorted.filter(({ term }, at) => term !== sorted[at + 1]?.term);
}

/** A run that was recorded without its terms may have had any that began before its end. */
function endsOf({ ends, lastIndex }: Writer, log: LogTerms): TermEnd[] {
  if (ends !== undefined) return correctedBy(log, ends);
  return lastIndex === undefined ? endsUpTo(log, log.lastIndex) : endsUpTo(log, lastIndex).slice(-MAX_TERMS);
}

/** The last `count` items, and the earlier ones that are needed. */
function newest<Item>(items: readonly Item[], count: number, isNeeded: (item: Item) => boolean): Item[] {
  return items.filter((item, at) => at >= items.length - count || isNeeded(item));
}
