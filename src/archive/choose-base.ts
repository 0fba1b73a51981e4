import { RaftError } from "../base/errors.ts";
import { ArchivedBackup, HistoryEnded, type RestoreGoal } from "./archived-backup.ts";
import { readManifest } from "./base.ts";
import { type Catalog, readCatalog } from "./catalog.ts";
import { type ArchiveFiles, DamagedFile } from "./files.ts";
import type { BaseName, Setback } from "./format.ts";
import { History } from "./history.ts";
import { prepareTakeover } from "./takeover.ts";
import { timeText } from "./times.ts";

/** A time that is this far ahead of all clocks is a mistake, such as a local time with a Z. */
const FUTURE_MS = 60_000;

/**
 * Passes the state of a time to `use`, from the latest base that can serve it. If that base turns out to be damaged, `use`
 * is called again with an earlier one.
 * @param use must read the backup's parts to their end, pass their errors on, and then have left nothing behind.
 * @throws RaftError `ERR_INVALID_OPTION` if the archive has no state of that time, `ERR_STORAGE_CORRUPT` if a file that it
 * needs is missing or damaged, `ERR_STORAGE_LOST` if the archive is empty or of a later format; as a takeover does.
 */
export async function withArchivedBackup<Result>(
  files: ArchiveFiles,
  goal: RestoreGoal & { readonly onWarning?: ((warning: RaftError) => void) | undefined },
  use: (backup: ArchivedBackup) => Promise<Result>,
): Promise<Result> {
  const { at } = goal;
  /** By the id of a base. */
  const damage = new Map<string, DamagedFile>();
  /** Bases that a segment begins with, and that the catalog has lacked. */
  const found: BaseName[] = [];
  for (;;) {
    const catalog = withBases(await readCatalog(files), found);
    await checkTime(files, catalog, at);
    const base = catalog.bases.findLast(({ id, time }) => time <= at && !damage.has(id));
    if (base === undefined) throw noSoundBase([...damage.values()]);
    if (goal.successor !== undefined) await prepareTakeover(files, catalog);
    try {
      const result = await use(new ArchivedBackup(files, catalog, base, await readManifest(files, base.id), goal));
      for (const { code, message } of damage.values())
        goal.onWarning?.(new RaftError(code, `${message}. The restore has used an earlier base, and is complete`));
      return result;
    } catch (error) {
      if (error instanceof DamagedFile) damage.set(base.id, error);
      else if (!(error instanceof HistoryEnded)) throw error;
      else if (error.end.kind !== "start" || error.end.base.time > at) throw explain(error, at);
      else if (damage.has(error.end.base.id)) throw endsAt(damage.get(error.end.base.id) as DamagedFile, error.time);
      else found.push(error.end.base);
    }
  }
}

function withBases(catalog: Catalog, more: readonly BaseName[]): Catalog {
  const unlisted = more.filter(
    ({ id, after }) => !catalog.bases.some((base) => base.id === id && base.after === after),
  );
  const bases = [...catalog.bases, ...unlisted].sort((one, other) => one.after - other.after);
  return { ...catalog, bases, unlisted: [...catalog.unlisted, ...unlisted] };
}

/** Refuses the times of which the catalog shows that they have no state. */
async function checkTime(files: ArchiveFiles, catalog: Catalog, at: number): Promise<void> {
  const { bases, latest, tail } = catalog;
  if (tail instanceof DamagedFile && bases.length === 0) throw noSoundBase([tail]);
  if (bases.length === 0) {
    const advice = "Check the path or the prefix, and that its disk is mounted";
    throw new RaftError("ERR_STORAGE_LOST", `${files.url} holds no archive. ${advice}`);
  }
  if (!Number.isFinite(at)) return;
  const earliest = bases.reduce((first, { time }) => Math.min(first, time), Number.POSITIVE_INFINITY);
  if (at < earliest) throw refusal(at, `is before the archive begins. The earliest time is ${timeText(earliest)}`);
  const now = Math.max(files.clock.wall(), latest?.time ?? 0);
  if (at > now + FUTURE_MS) {
    throw refusal(at, `is in the future; it is ${timeText(now)}. Check its zone, or give no time for the latest state`);
  }
  const setback = latest?.setbacks.findLast(({ from, to }) => from <= at && at <= to);
  if (setback !== undefined) throw ambiguous(at, await lastTimeBefore(files, catalog, setback), setback.to + 1);
}

/** The last time before a setback whose state is certain; undefined if there is none. */
async function lastTimeBefore(files: ArchiveFiles, { bases }: Catalog, { segment, from }: Setback) {
  const base = bases.findLast(({ after, time }) => after < segment && time < from);
  if (base === undefined) return undefined;
  const history = new History(files.url, base, await readManifest(files, base.id), []);
  for await (const next of files.segments(base.after + 1, segment - 1)) if (history.advance(next, from - 1).end) break;
  return history.time;
}

function explain({ end, time }: HistoryEnded, at: number): RaftError {
  if (end.kind === "damaged") return endsAt(end.error, time);
  if (end.kind === "ambiguous") return ambiguous(at, time, end.until);
  const nearest = `The nearest times are ${timeText(time)} and ${timeText(end.base.time)}`;
  return refusal(at, `is in a gap, in which the archive could not keep up with the log. ${nearest}`);
}

function ambiguous(at: number, before: number | undefined, after: number): RaftError {
  const nearest = before === undefined ? "time is" : `times are ${timeText(before)} and`;
  const problem = "cannot be told apart from other times in the log, since the writer's clock was wrong";
  return refusal(at, `${problem}. The nearest ${nearest} ${timeText(after)}. The latest state can be restored too`);
}

function refusal(at: number, why: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `at: ${timeText(at)} ${why}`);
}

function endsAt({ message }: DamagedFile, time: number): RaftError {
  const advice = `Bring that file back, or restore a time up to ${timeText(time)}`;
  return new RaftError("ERR_STORAGE_CORRUPT", `${message}. ${advice}; \`flotilla inspect\` lists all times that work`);
}

function noSoundBase(damage: readonly DamagedFile[]): RaftError {
  const problems = damage.map(({ message }) => message).join("; ");
  const advice = "`flotilla inspect` lists the times that can be restored";
  return new RaftError(
    "ERR_STORAGE_CORRUPT",
    `${problems}. No earlier base is left, so no time up to this one works. ${advice}`,
  );
}
