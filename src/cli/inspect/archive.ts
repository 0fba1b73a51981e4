import { counted } from "../../base/quantities.ts";
import { type ArchiveReport, inspectArchive, type TimeRange } from "../../cluster/archive/inspect-archive.ts";
import { archiveUrl } from "../../cluster/archive/location.ts";
import { type Field, fieldLine, stringify, verdict } from "./report.ts";

/** Without `to`, it lasts until the archive ends. */
type Span = TimeRange<number | undefined>;

/** Reads a whole archive. An empty one is a problem, so that a check of the wrong prefix does not pass. */
export async function readWholeArchive(argument: string): Promise<ArchiveReport> {
  const archive = await inspectArchive(archiveUrl("inspect", argument));
  if (archive.ranges.length > 0 || archive.problems.length > 0) return archive;
  return { ...archive, problems: [archive.segments === 0 ? "it is empty" : "it has no complete base yet"] };
}

/** Writes the report on an archive as JSON, with times in ISO 8601. The range that lasts until `end` has `to: null`. */
export function archiveToJson(archive: ArchiveReport): string {
  const { url, ...report } = archive;
  const { bases, takeovers, ranges, ambiguous, end, lastTime, problems } = report;
  const dated = <Item extends { time: number }>(item: Item) => ({ ...item, time: iso(item.time) });
  const span = ({ from, to }: Span) => ({ from: iso(from), to: to === undefined ? null : iso(to) });
  return stringify({
    url,
    sound: problems.length === 0,
    ...report,
    bases: bases.map(dated),
    takeovers: takeovers.map((takeover) => ({ ...dated(takeover), previousEnd: isoIfAny(takeover.previousEnd) })),
    ranges: ranges.map(span),
    gaps: gapsOf(ranges).map(span),
    ambiguous: ambiguous.map(span),
    end: isoIfAny(end),
    lastTime: isoIfAny(lastTime),
  });
}

/** Writes the report on an archive as text. */
export function archiveInText(archive: ArchiveReport): string {
  const { url, format, cluster, segments, bases, bytes, lastTime, ranges, ambiguous, takeovers, problems } = archive;
  const spanInText = ({ from, to }: Span) =>
    `${iso(from)} to ${to === undefined ? `${isoIfAny(archive.end)}, where the archive ends` : iso(to)}`;
  const fields: Field[] = [];
  if (cluster !== undefined) {
    fields.push(["writer", `cluster ${cluster}`]);
    fields.push(["files", `${counted(segments, "segment")} and ${counted(bases.length, "base")}, format ${format}`]);
    fields.push(["size", `${bytes} bytes`]);
  }
  if (lastTime !== undefined) fields.push(["last written", iso(lastTime)]);
  const gaps = gapsOf(ranges);
  for (const range of ranges) {
    fields.push(["restorable", spanInText(range)]);
    const gap = gaps.find(({ from }) => from === range.to);
    if (gap !== undefined) fields.push(["gap", spanInText(gap)]);
  }
  for (const span of ambiguous) fields.push(["ambiguous", `${spanInText(span)}: the writer's clock was wrong`]);
  for (const { time, cluster: by, wentBack, previousEnd } of takeovers) {
    if (previousEnd !== undefined && previousEnd < time) {
      fields.push(["unknown", `${spanInText({ from: previousEnd, to: time })}: the old writer sent nothing more`]);
    }
    fields.push(["takeover", `${iso(time)}, by cluster ${by}${wentBack ? ", which went back in time" : ""}`]);
  }
  for (const problem of problems) fields.push(["problem", problem]);
  return [`archive ${url}: ${verdict(problems)}`, ...fields.map(fieldLine)].map((line) => `${line}\n`).join("");
}

function gapsOf(ranges: readonly Span[]): Span[] {
  return ranges.flatMap(({ to }, at) => {
    const next = ranges[at + 1];
    return to === undefined || next === undefined ? [] : [{ from: to, to: next.from }];
  });
}

function isoIfAny(time: number | undefined): string | undefined {
  return time === undefined ? undefined : iso(time);
}

function iso(time: number): string {
  return new Date(time).toISOString();
}
