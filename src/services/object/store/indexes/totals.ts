import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateReader } from "../../../../machine/state-machine.ts";
import { entryOf, placementsOf, testFilter } from "../../classes/index-key.ts";
import { classIn, idIn } from "../../common/object-names.ts";
import { entryPrefix } from "../keys.ts";
import {
  type CountQuery,
  type CountStep,
  DELETE,
  type Effect,
  type GroupQuery,
  type IndexRefusal,
  ROWS,
  type StoredIndex,
  type Version,
} from "../protocol.ts";
import { RecentChanges } from "../recent-changes.ts";
import { StoredObject } from "../stored-object.ts";
import { EntryReader, isInKey } from "./entry-reader.ts";
import type { GroupRefusal } from "./group-protocol.ts";
import { STEP_ENTRIES, STEP_LENGTH, usableIndex } from "./index-reads.ts";
import { indexesIn } from "./indexes.ts";
import { Tally, type Values } from "./tally.ts";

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

interface Recorded {
  readonly watched: Watched;
  readonly images: readonly Image[];
}

/**
 * Counts, sums and groups the entries of an index in short steps, with a result that is true of one version. Commits between
 * two steps may change the part that is already counted. So while a query is unfinished, the replica records what each commit
 * changes, and the next step corrects for it. That record is a cache in memory: without it, the query restarts.
 */
export class Totals {
  #watched: Watched = new Map();
  #recent = new RecentChanges(lengthOf);
  /** The time of the first commit after the last unfinished step. */
  #quietSince: number | undefined;

  /** Takes the next step of a query. */
  step(state: StateReader, query: CountQuery | GroupQuery, version: Version): CountStep | IndexRefusal | GroupRefusal {
    const index = usableIndex(state, query);
    if ("refusal" in index) return index;
    const paths = pathsOf(query);
    const tally = this.#resume(query, index, paths, version) ?? new Tally(query, index, undefined);
    const prefix = entryPrefix(index.id);
    const limit = paths.every((path) => isInKey(index, path)) ? COUNT_STEP : STEP_ENTRIES;
    let [read, length] = [0, 0];
    for (const [key, id] of state.entries({ from: prefix + tally.from, to: prefix + query.to })) {
      if (tally.refusal !== undefined) break;
      const entry = key.slice(prefix.length);
      if (read++ === limit || length + tally.keysLength >= STEP_LENGTH) {
        this.#watch(index.id, paths);
        return tally.stepAt(version, entry);
      }
      const reader = new EntryReader(state, index, entry, id as string);
      tally.add(entry, id as string, reader, 1);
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
  #resume(
    query: CountQuery | GroupQuery,
    index: StoredIndex,
    paths: readonly string[],
    version: Version,
  ): Tally | undefined {
    const commits = query.before && this.#recent.between(query.before.version, version);
    if (commits === undefined) return undefined;
    const tally = new Tally(query, index, query.before);
    for (const { watched, images } of commits) {
      const recorded = watched.get(index.id);
      if (recorded === undefined || !paths.every((path) => recorded.includes(path))) return undefined;
      for (const { id, sign, entries, values } of images.filter((image) => image.index === index.id)) {
        const valueAt = (path: string) => values[recorded.indexOf(path)];
        // An image does not tell a list from a record, and neither passes a filter.
        const reader: Values = {
          valueAt,
          test: (filter) => testFilter(filter, { valueAt, elementsAt: () => undefined }),
        };
        for (const entry of entries) if (entry >= query.from && entry < tally.from) tally.add(entry, id, reader, sign);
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

/** The paths whose values a query reads. */
function pathsOf(query: CountQuery | GroupQuery): string[] {
  const { filter = [], sum } = query;
  const by = query.ask === "groups" ? query.by : [];
  return [...filter.map(([path]) => path), ...by, ...(sum === undefined ? [] : [sum])];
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
