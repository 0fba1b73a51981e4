import { RaftError } from "../../base/errors/errors.ts";
import { readBase, readManifest } from "./base.ts";
import { listBases, readCatalog } from "./catalog.ts";
import { type ArchiveFiles, DamagedFile } from "./files.ts";
import { type BaseName, FORMAT, type Manifest, type Segment, type Setback, startIn } from "./format.ts";
import { History, setbacksSeenAt } from "./history.ts";
import { withFiles } from "./open-files.ts";

/** The times from one to another, both included. All times are milliseconds since 1970. */
export interface TimeRange<To = number> {
  readonly from: number;
  readonly to: To;
}

/** What an archive holds. */
export interface ArchiveReport {
  readonly url: string;
  readonly format: number;
  /** Its last writer. Undefined if it is empty. */
  readonly cluster: string | undefined;
  /** The segments from the first base on, and the bytes of these and of the bases. */
  readonly segments: number;
  readonly bytes: number;
  /** Those that are sound. `bytes` is the size before compression. */
  readonly bases: readonly { readonly time: number; readonly index: number; readonly bytes: number }[];
  readonly takeovers: readonly {
    readonly time: number;
    readonly cluster: string;
    readonly wentBack: boolean;
    /** Where the history of the writer before it ends. Times from there to the takeover give that state. */
    readonly previousEnd: number | undefined;
  }[];
  /** The times that can be restored. The last range has no `to` if the latest state can. */
  readonly ranges: readonly TimeRange<number | undefined>[];
  /** The time of the latest state, if that can be restored. Later times give that state. */
  readonly end: number | undefined;
  /** Times among those that a wrong clock has made ambiguous, wholly or between two uploads. */
  readonly ambiguous: readonly TimeRange[];
  /** When its last segment was written. */
  readonly lastTime: number | undefined;
  readonly problems: readonly string[];
}

/**
 * Reads and checks every file that a restore could need.
 * @throws RaftError `ERR_ARCHIVE_FAILED`; `ERR_STORAGE_LOST` if it has a later format.
 */
export function inspectArchive(url: string, signal?: AbortSignal): Promise<ArchiveReport> {
  return withFiles(url, signal, inspectFiles);
}

/**
 * Retention may delete files during the inspection. The report leaves those out. If all its bases are among them, the
 * inspection begins again.
 */
export async function inspectFiles(files: ArchiveFiles, attempts = 3): Promise<ArchiveReport> {
  const catalog = await readCatalog(files);
  const first = catalog.bases[0]?.after ?? catalog.last;
  const setbacks = catalog.latest?.setbacks ?? [];
  const survey = new Survey(files, first, setbacksSeenAt(files.clock.wall(), catalog.latest));
  for (const base of catalog.bases) await survey.addBase(base);
  let number = first;
  if (catalog.last > 0)
    for await (const segment of files.segments(first, catalog.last)) await survey.add(number++, segment);
  const left = await listBases(files);
  const kept = left[0]?.after ?? first;
  const leftIds = new Set([...left, ...catalog.unlisted].map(({ id }) => id));
  const expired = new Set<string | undefined>(catalog.bases.map(({ id }) => id).filter((id) => !leftIds.has(id)));
  const hasExpired = ({ after = kept, id }: Partial<BaseName>) => after < kept || expired.has(id);
  const bases = survey.bases.filter(([base]) => !hasExpired(base));
  if (expired.size > 0 && bases.length === 0) {
    if (attempts > 1) return inspectFiles(files, attempts - 1);
    const problem = `the files of ${files.url} expire faster than they can be read`;
    throw new RaftError("ERR_ARCHIVE_FAILED", `${problem}. Raise retainMs, or stop the app for the inspection`);
  }
  const begin = bases.reduce((time, [base]) => Math.min(time, base.time), Number.POSITIVE_INFINITY);
  const ranges = survey.ranges.flatMap(({ from, to }) => (to < begin ? [] : { from: Math.max(from, begin), to }));
  const tail = catalog.tail instanceof DamagedFile ? catalog.latest : catalog.tail;
  return {
    url: files.url,
    format: Math.max(FORMAT, ...bases.map(([, { format }]) => format)),
    cluster: tail?.cluster,
    segments: Math.max(0, number - Math.max(first, kept)),
    bytes: files.counts.read,
    bases: bases.map(([{ time }, { header, bytes }]) => ({ time, index: header.lastIndex, bytes })),
    takeovers: survey.takeovers,
    ranges: merged(ranges).map(({ from, to }) => ({ from, to: Number.isFinite(to) ? to : undefined })),
    end: survey.end,
    ambiguous: merged([...setbacks, ...survey.skewed]),
    lastTime: tail?.time,
    problems: [...survey.problems].flatMap(([problem, location]) => (hasExpired(location) ? [] : problem)),
  };
}

/** Follows each history as a restore would, from its first sound base. */
class Survey {
  readonly bases: (readonly [BaseName, Manifest])[] = [];
  readonly takeovers: ArchiveReport["takeovers"][number][] = [];
  /** The last one is open while there is a history. */
  readonly ranges: { readonly from: number; to: number }[] = [];
  readonly skewed: TimeRange[] = [];
  /** Each with its base, or with the number of its segment as `after`. */
  readonly problems = new Map<string, Partial<BaseName>>();
  readonly #files: ArchiveFiles;
  readonly #first: number;
  readonly #setbacks: readonly Setback[];
  readonly #seen = new Set<string>();
  #history: History | undefined;

  /** @param first the number of the first segment. */
  constructor(files: ArchiveFiles, first: number, setbacks: readonly Setback[]) {
    this.#setbacks = setbacks;
    this.#first = first;
    this.#files = files;
  }

  get end(): number | undefined {
    return this.#history?.end;
  }

  async addBase(base: BaseName): Promise<void> {
    const key = `${base.after} ${base.id}`;
    if (this.#seen.has(key)) return;
    this.#seen.add(key);
    try {
      const manifest = await readManifest(this.#files, base.id);
      for await (const _ of readBase(this.#files, base.id, manifest));
      this.bases.push([base, manifest]);
    } catch (error) {
      if (!(error instanceof DamagedFile)) throw error;
      this.problems.set(error.message, base);
    }
  }

  async add(number: number, segment: Segment | DamagedFile): Promise<void> {
    if (segment instanceof DamagedFile) this.problems.set(segment.message, { after: number });
    else await this.#note(segment);
    const [history, range] = [this.#history, this.ranges.at(-1)];
    const end = history?.advance(segment, Number.POSITIVE_INFINITY).end;
    if (history !== undefined && range !== undefined && end !== undefined) {
      if (end.kind === "damaged") this.problems.set(end.error.message, { after: number });
      const known = end.kind === "start" && !end.isGap ? Number.POSITIVE_INFINITY : history.time;
      // The next base serves all times from its own on, also if the log's time has run ahead of that.
      range.to = end.kind === "start" ? Math.min(known, end.base.time - 1) : known;
      if (range.to < range.from) this.ranges.pop();
      this.#history = undefined;
    }
    const found = this.#history === undefined ? this.bases.find(([{ after }]) => after === number) : undefined;
    if (found === undefined) return;
    this.#history = new History(this.#files.url, ...found, this.#setbacks);
    this.ranges.push({ from: found[0].time, to: Number.POSITIVE_INFINITY });
  }

  async #note(segment: Segment): Promise<void> {
    const { time, cluster } = segment;
    const start = startIn(segment);
    // The first segment may begin with a base that has expired.
    if (start !== undefined && start.after > this.#first) await this.addBase(start);
    const history = this.#history;
    if (segment.kind === "takeover")
      this.takeovers.push({ time, cluster, wentBack: start !== undefined, previousEnd: history?.end });
    const ambiguous = history?.ambiguousWith(segment);
    if (ambiguous !== undefined) this.skewed.push(ambiguous);
  }
}

/** Sorts ranges, and joins those that touch. */
function merged(ranges: readonly TimeRange[]): TimeRange[] {
  const result: { from: number; to: number }[] = [];
  for (const { from, to } of ranges.toSorted((one, other) => one.from - other.from)) {
    const last = result.at(-1);
    if (last !== undefined && from <= last.to + 1) last.to = Math.max(last.to, to);
    else result.push({ from, to });
  }
  return result;
}
