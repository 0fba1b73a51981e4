import { beginStep } from "../../machine/command-clock.ts";
import type { StateReader } from "../../machine/state-machine.ts";
import { describeValue, entryOf, matches, placementsOf } from "../classes/index-key.ts";
import { classIn, idIn } from "../common/object-names.ts";
import { EntryReader, isInKey } from "./entry-reader.ts";
import { addToSum, type ExactSum, emptySum } from "./exact-sum.ts";
import { STEP_ENTRIES, STEP_LENGTH, usableIndex } from "./index-reads.ts";
import { indexesIn } from "./indexes.ts";
import { entryPrefix } from "./keys.ts";
import {
  type CountQuery,
  type CountStep,
  DELETE,
  type Effect,
  type IndexRefusal,
  ROWS,
  type StoredIndex,
  type Version,
} from "./protocol.ts";
import { RecentChanges } from "./recent-changes.ts";
import { StoredObject } from "./stored-object.ts";

/** How many entries one step reads if it needs no objects. That takes a replica a few milliseconds. */
const COUNT_STEP = 4_096;
/** Commits are recorded until no count or sum has taken a step for this many milliseconds of the log's time. */
const WATCH_MS = 5_000;
/** The overhead charged for an image on top of its entries, in characters. */
const IMAGE_LENGTH = 256;

/** By the id of an index, the paths that its unfinished counts and sums read. */
type Watched = ReadonlyMap<number, readonly string[]>;

/** An object's entries in a watched index, and its values at the watched paths, before (-1) or after (1) a commit. */
interface Image {
  readonly index: number;
  readonly id: string;
  readonly sign: 1 | -1;
  readonly entries: readonly string[];
  readonly values: readonly unknown[];
}

type Values = Pick<EntryReader, "valueAt" | "matches">;

interface Recorded {
  readonly watched: Watched;
  readonly images: readonly Image[];
}

/**
 * Counts and sums the entries of an index in short steps, with a result that is true of one version. Commits between two
 * steps may change the part that is already counted. So while a query is unfinished, the replica records what each commit
 * changes, and the next step corrects for it. That record is a cache in memory: without it, the query restarts.
 */
export class Totals {
  #watched: Watched = new Map();
  #recent = new RecentChanges(lengthOf);
  /** The time of the first commit after the last unfinished step. */
  #quietSince: number | undefined;

  /** Takes the next step of a query. */
  step(state: StateReader, query: CountQuery, version: Version): CountStep | IndexRefusal {
    const index = usableIndex(state, query);
    if ("refusal" in index) return index;
    const paths = [...(query.filter ?? []).map(([path]) => path), ...(query.sum === undefined ? [] : [query.sum])];
    const tally = this.#resume(query, index.id, paths, version) ?? new Tally(query, undefined);
    const prefix = entryPrefix(index.id);
    const limit = paths.every((path) => isInKey(index, path)) ? COUNT_STEP : STEP_ENTRIES;
    let [read, length] = [0, 0];
    for (const [key, id] of state.entries({ from: prefix + tally.from, to: prefix + query.to })) {
      if (tally.refusal !== undefined) break;
      if (read++ === limit || length >= STEP_LENGTH) {
        this.#watch(index.id, paths);
        return tally.stepAt(version, key.slice(prefix.length));
      }
      const reader = new EntryReader(state, index, key.slice(prefix.length), id as string);
      tally.add(id as string, reader, 1);
      length += reader.length;
    }
    return tally.refusal ?? tally.stepAt(version, undefined);
  }

  /**
   * Call it before the effects of a commit are applied.
   * @param time the log's.
   * @returns the function to call afterwards; undefined if nothing is watched.
   */
  record(
    state: StateReader,
    effects: readonly Effect[],
    time: number,
  ): ((from: Version, to: Version) => void) | undefined {
    const watched = this.#watched;
    if (watched.size === 0) return undefined;
    this.#quietSince ??= time;
    if (time - this.#quietSince > WATCH_MS) {
      this.#watched = new Map();
      this.#recent = new RecentChanges(lengthOf);
      return undefined;
    }
    const changed = indexesIn(state).flatMap((index) => {
      const paths = watched.get(index.id);
      return paths === undefined ? [] : objectsIn(effects, index).map((object) => ({ index, paths, object }));
    });
    const imagesOf = (sign: 1 | -1) =>
      changed.map(({ index, paths, object }) => imageOf(state, index, paths, object, sign));
    const before = imagesOf(-1);
    return (from, to) => this.#recent.add(from, to, [{ watched, images: before.concat(imagesOf(1)) }]);
  }

  /** The query's last step, corrected for the commits since. Undefined if there is none, or they were not recorded. */
  #resume(query: CountQuery, index: number, paths: readonly string[], version: Version): Tally | undefined {
    const commits = query.before && this.#recent.between(query.before.version, version);
    if (commits === undefined) return undefined;
    const tally = new Tally(query, query.before);
    for (const { watched, images } of commits) {
      const recorded = watched.get(index);
      if (recorded === undefined || !paths.every((path) => recorded.includes(path))) return undefined;
      for (const { id, sign, entries, values } of images.filter((image) => image.index === index)) {
        const valueAt = (path: string) => values[recorded.indexOf(path)];
        const reader: Values = { valueAt, matches: (filter) => matches(filter, valueAt) };
        for (const entry of entries) if (entry >= query.from && entry < tally.from) tally.add(id, reader, sign);
      }
    }
    return tally;
  }

  #watch(index: number, paths: readonly string[]): void {
    this.#quietSince = undefined;
    const before = this.#watched.get(index);
    if (before !== undefined && paths.every((path) => before.includes(path))) return;
    this.#watched = new Map(this.#watched).set(index, [...new Set([...(before ?? []), ...paths])]);
  }
}

/** The count and the sum of a query's entries so far. */
class Tally {
  /** The key at which the query continues. */
  readonly from: string;
  /** Set by the first value that cannot be added. */
  refusal: IndexRefusal | undefined;
  readonly #query: CountQuery;
  readonly #sum: ExactSum;
  #count: number;

  constructor(query: CountQuery, before: CountStep | undefined) {
    this.#query = query;
    this.from = before?.next ?? query.from;
    this.#count = before?.count ?? 0;
    this.#sum = before?.sum ?? emptySum();
  }

  /** Adds an entry if its object passes the filter, or with -1 takes it out. */
  add(id: string, reader: Values, sign: 1 | -1): void {
    const { filter, sum: path } = this.#query;
    if (filter !== undefined && !reader.matches(filter)) return;
    this.#count += sign;
    const value = path === undefined ? null : (reader.valueAt(path) ?? null);
    if (value === null) return;
    const isNumber = typeof value === "number" && !Number.isNaN(value);
    if (isNumber || typeof value === "bigint") addToSum(this.#sum, value, sign);
    else this.refusal ??= { refusal: "no number", id, problem: `${path} is ${describeValue(value)}` };
    if (sign === -1 || this.#sum.counts.number === 0 || this.#sum.counts.bigint === 0) return;
    const problem = `${path} is a ${typeof value}, and a ${isNumber ? "bigint" : "number"} in other objects`;
    this.refusal ??= { refusal: "no number", id, problem };
  }

  stepAt(version: Version, next: string | undefined): CountStep {
    return { version, count: this.#count, next, ...(this.#query.sum !== undefined && { sum: this.#sum }) };
  }
}

/** The objects whose images in an index these effects may change. */
function objectsIn(effects: readonly Effect[], index: StoredIndex): string[] {
  const objects = new Set<string>();
  for (const [op, object] of effects) {
    if ((op === DELETE || op === ROWS) && classIn(object) === index.class) objects.add(object);
  }
  return [...objects];
}

function imageOf(state: StateReader, index: StoredIndex, paths: readonly string[], name: string, sign: 1 | -1): Image {
  beginStep();
  const [object, id] = [new StoredObject(state, name), idIn(name)];
  const placements = placementsOf(index, object).filter(({ problem }) => problem === undefined);
  const entries = placements.map((placement) => entryOf(placement, id));
  return { index: index.id, id, sign, entries, values: paths.map(object.valueAt) };
}

function lengthOf({ images }: Recorded): number {
  const lengthOfText = (sum: number, value: unknown) => sum + (typeof value === "string" ? value.length : 0);
  return images.reduce(
    (sum, { entries, values }) => sum + IMAGE_LENGTH + entries.reduce(lengthOfText, 0) + values.reduce(lengthOfText, 0),
    0,
  );
}
