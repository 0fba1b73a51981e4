import { headingOf, linesOf } from "../../../testing/timeline-layout.ts";
import type { LabEvent } from "../events.ts";
import { seconds } from "../rows.ts";
import { layoutOf, shorten } from "../timeline.ts";
import { type ServiceRow, serviceRowsOf } from "./rows.ts";

const LAYOUT = layoutOf(10);
/** A summary of more rows than this shows only those of the operations that are involved, and the faults. */
const MAX_ROWS = 60;
/** If that is still too much, it keeps this many from the beginning, and the rest from the end. */
const FIRST_ROWS = 25;

/**
 * A service's run as lines of text, below a header, with a column for the clerks and one for each server.
 * @param involved summarize, for a failure of these operations. By default, every event is shown in full.
 */
export function serviceTimelineOf(events: readonly LabEvent[], peers: number, involved?: readonly number[]): string[] {
  const names = ["clerks", ...Array.from({ length: peers }, (_, peer) => `server ${peer}`)];
  const header = headingOf(LAYOUT, names);
  const rows = serviceRowsOf(events, involved);
  if (involved === undefined) return [header, ...rows.flatMap(print)];
  const all = summarize(rows);
  const shown = all.length <= MAX_ROWS || involved.length === 0 ? all : summarize(concerning(rows, involved));
  const only = "(only the operations above, the faults, and console.log at those moments; --trace shows everything)";
  const lines = shown === all ? [header] : [header, only];
  const first = involved.length === 0 || shown.length <= MAX_ROWS ? 0 : FIRST_ROWS;
  const omitted = Math.max(0, shown.length - MAX_ROWS);
  const gap = omitted === 0 ? [] : [`(${omitted} lines omitted; --trace shows everything)`];
  return [...lines, ...shown.slice(0, first).flatMap(print), ...gap, ...shown.slice(first + omitted).flatMap(print)];
}

function print({ event, server, clerk, text }: ServiceRow): string[] {
  const column = server === undefined ? 0 : server + 1;
  return linesOf(LAYOUT, seconds(event.at), column, clerk === undefined ? text : `clerk ${clerk}: ${text}`);
}

/** The rows of some operations, what is applied at their indexes, the faults since the first of them began, and what a server logs at these moments. */
function concerning(rows: readonly ServiceRow[], involved: readonly number[]): ServiceRow[] {
  const belongs = ({ operations }: ServiceRow) => operations.some((number) => involved.includes(number));
  const indexes = new Set(rows.flatMap((row) => (row.event.kind === "start" && belongs(row) ? [row.event.index] : [])));
  const since = rows.slice(Math.max(0, rows.findIndex(belongs)));
  const isShown = (row: ServiceRow) => {
    const { event } = row;
    if (event.kind === "apply") return event.isSnapshot || indexes.has(event.index);
    if (event.kind === "note") return !event.text.startsWith("snapshot(");
    return event.kind === "state" || belongs(row);
  };
  const momentOf = ({ server, event }: ServiceRow) => `${server} ${event.at}`;
  const moments = new Set(since.filter(isShown).map(momentOf));
  return since.filter((row) => (row.event.kind === "log" ? moments.has(momentOf(row)) : isShown(row)));
}

/** A request that is answered at once, such as by a follower, shares a row with its reply. */
function joinPromptReplies(rows: readonly ServiceRow[]): ServiceRow[] {
  const joined: ServiceRow[] = [];
  for (const row of rows) {
    const [{ event }, last] = [row, joined.at(-1)];
    const isPrompt =
      event.kind === "service" &&
      event.step === "reply" &&
      last?.event.kind === "service" &&
      last.event.exchange === event.exchange &&
      last.event.step === "arrival" &&
      last.event.at === event.at;
    if (isPrompt)
      joined[joined.length - 1] = { ...last, text: `${last.text}, reply${row.isLost ? " LOST" : ""}: ${event.text}` };
    else joined.push(row);
  }
  return joined;
}

/** Shows a message once, in its server's column, and counts repetitions in their first row while nothing else happens. */
function summarize(rows: readonly ServiceRow[]): ServiceRow[] {
  const kept: { row: ServiceRow; repeats: number }[] = [];
  const firsts = new Map<string, (typeof kept)[number]>();
  for (const row of joinPromptReplies(rows)) {
    const { event, server, clerk, text } = row;
    if (event.kind === "service" && (event.step === "answer" || (event.step === "request" && !row.isLost))) continue;
    if (event.kind === "state" && event.term === 0) continue;
    const mayRepeat =
      event.kind === "log" || (event.kind === "service" && event.step !== "begin" && event.step !== "end");
    if (!mayRepeat) firsts.clear();
    const key = `${server} ${clerk} ${text}`;
    const first = firsts.get(key);
    if (first !== undefined) first.repeats++;
    else {
      const one = { row, repeats: 0 };
      kept.push(one);
      if (mayRepeat) firsts.set(key, one);
    }
  }
  return kept.map(({ row, repeats }) => {
    const count = repeats === 0 ? "" : ` (+${repeats} like it)`;
    return { ...row, text: shorten(row.text) + count };
  });
}
