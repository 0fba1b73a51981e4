import { findManifest } from "../base.ts";
import type { Catalog } from "../catalog.ts";
import { type ArchiveFiles, DamagedFile } from "../files.ts";
import type { BaseName } from "../format.ts";
import { type End, History, setbacksSeenAt } from "../history.ts";

/** Why an archive has no state of a time, and the times on both sides at which that reason ends. */
export interface Obstacle {
  readonly kind: "early" | "gap" | "ambiguous" | "damaged";
  readonly before: number | undefined;
  readonly after: number | undefined;
}

/** The obstacles that the catalog shows. */
export function obstacleIn({ bases, latest }: Catalog, at: number): Obstacle | undefined {
  const earliest = bases.reduce((first, { time }) => Math.min(first, time), Number.POSITIVE_INFINITY);
  if (at < earliest) return { kind: "early", before: undefined, after: earliest };
  const setback = latest?.setbacks.findLast(({ from, to }) => from <= at && at <= to);
  return setback && { kind: "ambiguous", before: setback.from - 1, after: setback.to + 1 };
}

/** The obstacle at which a history has ended. @param before the latest time whose state it knows. */
export function obstacleAt(end: Exclude<End, { kind: "reached" }>, before: number): Obstacle {
  if (end.kind === "start") return { kind: "gap", before, after: end.base.time };
  return { kind: end.kind, before, after: end.kind === "ambiguous" ? end.until : undefined };
}

/** The nearest time to one side that can be restored, beginning with `time`. One obstacle may end in another. */
export async function nearestTime(
  files: ArchiveFiles,
  catalog: Catalog,
  time: number | undefined,
  side: "before" | "after",
): Promise<number | undefined> {
  const nextBase = (at: number) => catalog.bases.find((base) => base.time > at)?.time;
  for (let at = time; at !== undefined;) {
    const obstacle = obstacleIn(catalog, at) ?? (await findObstacle(files, catalog, at));
    if (obstacle === undefined) return at;
    // A later base needs none of the files before it.
    at = side === "after" && obstacle.kind === "damaged" ? nextBase(at) : obstacle[side];
  }
  return undefined;
}

/** Follows the log as a restore would, without reading the state. */
async function findObstacle(
  files: ArchiveFiles,
  catalog: Catalog,
  at: number,
  from?: BaseName,
): Promise<Obstacle | undefined> {
  const base = from ?? (catalog.bases.findLast(({ time }) => time <= at) as BaseName);
  const manifest = await findManifest(files, base.id);
  if (manifest instanceof DamagedFile) return { kind: "damaged", before: base.time - 1, after: undefined };
  const history = new History(files.url, base, manifest, setbacksSeenAt(files.clock.wall(), catalog.latest));
  for await (const segment of files.segments(base.after + 1, catalog.last)) {
    const { end } = history.advance(segment, at);
    if (end?.kind === "reached") break;
    if (end?.kind === "start" && end.base.time <= at) return findObstacle(files, catalog, at, end.base);
    if (end !== undefined) return obstacleAt(end, history.time);
  }
  return undefined;
}
