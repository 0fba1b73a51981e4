import { RaftError } from "../../../base/errors/errors.ts";
import { agreeing } from "../../../base/quantities.ts";
import { readManifest } from "../base.ts";
import { type Catalog, readCatalog } from "../catalog.ts";
import { type ArchiveFiles, DamagedFile } from "../files.ts";
import type { BaseName } from "../format.ts";
import { timeText } from "../times.ts";
import { ArchivedBackup, HistoryEnded, type RestoreGoal } from "./archived-backup.ts";
import { nearestTime, type Obstacle, obstacleAt, obstacleIn } from "./nearest-times.ts";
import { prepareTakeover } from "./takeover.ts";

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
  /** Thrown if its base is chosen again. Otherwise retention has deleted that during the restore. */
  let failure: { readonly id: string; readonly error: RaftError } | undefined;
  for (;;) {
    const catalog = withBases(await readCatalog(files), found);
    await checkTime(files, catalog, at);
    const base = catalog.bases.findLast(({ id, time }) => time <= at && !damage.has(id));
    if (base === undefined) throw noSoundBase([...damage.values()]);
    if (base.id === failure?.id) throw failure.error;
    if (goal.successor !== undefined) await prepareTakeover(files, catalog);
    try {
      const result = await use(new ArchivedBackup(files, catalog, base, await readManifest(files, base.id), goal));
      for (const [id, { code, message }] of damage) {
        const warning = new RaftError(code, `${message}. The restore has used an earlier base, and is complete`);
        if (catalog.bases.some((listed) => listed.id === id)) goal.onWarning?.(warning);
      }
      return result;
    } catch (error) {
      if (error instanceof DamagedFile) damage.set(base.id, error);
      else if (error instanceof HistoryEnded) {
        const { end, time } = error;
        const next = end.kind === "start" && end.base.time <= at ? end.base : undefined;
        const file = end.kind === "damaged" ? end.error : next && damage.get(next.id);
        if (file !== undefined) failure = { id: base.id, error: await endsAt(files, catalog, file, time) };
        else if (next !== undefined) found.push(next);
        else throw await refusal(files, catalog, at, obstacleAt(end, time));
      } else throw error;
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
  const now = Math.max(files.clock.wall(), latest?.time ?? 0);
  if (at > now + FUTURE_MS) {
    const problem = `at: ${timeText(at)} is in the future; it is ${timeText(now)}`;
    throw new RaftError("ERR_INVALID_OPTION", `${problem}. Check its zone, or give no time for the latest state`);
  }
  const obstacle = obstacleIn(catalog, at);
  if (obstacle !== undefined) throw await refusal(files, catalog, at, obstacle);
}

async function refusal(files: ArchiveFiles, catalog: Catalog, at: number, obstacle: Obstacle): Promise<RaftError> {
  const problems = {
    early: "is before the archive begins",
    gap: "is in a gap, in which the archive could not keep up with the log",
    ambiguous: "cannot be told apart from other times in the log, since the writer's clock was wrong",
    damaged: "needs a file that is damaged",
  };
  const before = await nearestTime(files, catalog, obstacle.before, "before");
  const after = await nearestTime(files, catalog, obstacle.after, "after");
  const times = [before, after].flatMap((time) => (time === undefined ? [] : timeText(time)));
  const nearest =
    obstacle.kind === "early" ? "earliest time is" : agreeing(times.length, "nearest time is", "nearest times are");
  const sentences = [`at: ${timeText(at)} ${problems[obstacle.kind]}`];
  if (times.length > 0) sentences.push(`The ${nearest} ${times.join(" and ")}`);
  if (obstacle.kind === "ambiguous") sentences.push("The latest state can be restored too");
  return new RaftError("ERR_INVALID_OPTION", sentences.join(". "));
}

async function endsAt(files: ArchiveFiles, catalog: Catalog, { message }: DamagedFile, known: number) {
  const time = await nearestTime(files, catalog, known, "before");
  const advice = `Bring that file back${time === undefined ? "" : `, or restore a time up to ${timeText(time)}`}`;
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
