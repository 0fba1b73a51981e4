import { headingOf, type Layout, linesOf } from "../../testing/timeline-layout.ts";
import type { LabEvent } from "./events.ts";
import { type Row, rowsOf, seconds } from "./rows.ts";

/** The columns share this width. */
const COLUMNS_WIDTH = 66;
/** A summary shows only the sending of a message that is received within this time. */
const PROMPT_MS = 5;
/** A summary shows this many final rows even if they are repetitions, since the failure follows from them. */
const FINAL_ROWS = 4;
/** A summary cuts the text of a row to this many characters, and to this many lines. */
const MAX_TEXT = 200;
const MAX_TEXT_LINES = 3;

/**
 * The events of a run as lines of text, below a header, with a column for each peer.
 *
 * @param options.last summarize, and show only this many rows from the end. By default, every event is shown in full.
 */
export function timelineOf(
  events: readonly LabEvent[],
  peers: number,
  { last }: { readonly last?: number | undefined } = {},
): string[] {
  const layout = layoutOf(Math.floor(COLUMNS_WIDTH / Math.max(3, peers)));
  const names = Array.from({ length: peers }, (_, peer) => `peer ${peer}`);
  const header = headingOf(layout, names);
  const print = ({ event, peer, text }: Row) => linesOf(layout, seconds(event.at), peer ?? 0, text);

  const rows = rowsOf(events);
  if (last === undefined) return [header, ...rows.flatMap(print)];
  const references = referencesOf(rows);
  const summary = summarize(rows, references);
  const shown = summary.slice(Math.max(0, summary.length - last));
  const needed = withReferences(
    shown.map(({ position }) => position),
    references,
  );
  const earlier = summary.slice(0, summary.length - shown.length).filter(({ position }) => needed.has(position));
  const omitted = summary.length - shown.length - earlier.length;
  const note = omitted > 0 ? [`(${omitted} earlier lines omitted; --trace shows everything)`] : [];
  return [header, ...earlier.flatMap(print), ...note, ...shown.flatMap(print)];
}

/** The layout of the grader's timelines. */
export function layoutOf(columnWidth: number): Layout {
  return { timeWidth: 9, columnWidth, rule: "|" };
}

/** For each row of a call, the position of the call's row before it, to which it refers. */
function referencesOf(rows: readonly Row[]): (number | undefined)[] {
  const latest = new Map<number, number>();
  return rows.map(({ event }, position) => {
    if (!("call" in event)) return undefined;
    const before = latest.get(event.call);
    latest.set(event.call, position);
    return before;
  });
}

/** The positions, and those to which they refer, directly or not. */
function withReferences(positions: readonly number[], references: readonly (number | undefined)[]): Set<number> {
  const all = new Set(positions);
  for (const position of all) all.add(references[position] ?? position);
  return all;
}

/** A row of a summary. */
interface Line extends Row {
  readonly position: number;
  /** The earlier line that this one repeats. */
  readonly first: Line | undefined;
}

/** Counts repetitions in their first row, except those to which a remaining row refers. */
function summarize(rows: readonly Row[], references: readonly (number | undefined)[]): Line[] {
  const lines = withRepetitions(rows);
  const firsts = lines.filter(({ first }) => first === undefined).map(({ position }) => position);
  const kept = withReferences(firsts, references);
  const repeats = new Map<Line | undefined, number>();
  for (const { position, first } of lines) if (!kept.has(position)) repeats.set(first, (repeats.get(first) ?? 0) + 1);
  return lines
    .filter(({ position }) => kept.has(position))
    .map((line) => (repeats.has(line) ? { ...line, text: `${line.text} (+${repeats.get(line)} like it)` } : line));
}

/** Leaves out prompt receipts, and marks a row as a repetition for as long as the cluster makes no progress. */
function withRepetitions(rows: readonly Row[]): Line[] {
  const lines: Line[] = [];
  const firsts = new Map<string, Line>();
  const causes = new Map<number | undefined, string>();
  const receipts = new Map(rows.map(({ sentIn, event }) => [sentIn, event.at]));
  for (const [position, row] of rows.entries()) {
    const { event, peer, text, sentIn } = row;
    const isFinal = position >= rows.length - FINAL_ROWS;
    const likeness = likenessOf(row, causes.get(peer), receipts.has(position));
    // The request's own row says that it was lost.
    const isLoss = event.kind === "answer" && event.reply === undefined;
    if (!isLoss && !["save", "log", "reply"].includes(event.kind)) causes.set(peer, likeness);
    if (isProgress(event)) firsts.clear();
    const sent = sentIn === undefined ? undefined : rows[sentIn];
    const isPrompt = sent !== undefined && event.at - sent.event.at <= PROMPT_MS;
    if ((isPrompt || isLoss) && position < rows.length - 1) continue;

    const isDelayed = (receipts.get(position) ?? event.at) - event.at > PROMPT_MS;
    const remark = sent && !isPrompt ? ` (sent at ${seconds(sent.event.at)})` : isDelayed ? " (delayed)" : "";
    const key = `${peer} ${likeness} ${remark === ""}`;
    const first = firsts.get(key);
    const repeats = first !== undefined && !isFinal && (first.event.at < event.at || first.text === text);
    const line = { ...row, text: shorten(text) + remark, position, first: repeats ? first : undefined };
    lines.push(line);
    if (!repeats) firsts.set(key, line);
  }
  return lines;
}

function isProgress(event: LabEvent): boolean {
  return event.kind === "state" ? event.isLeader : ["start", "apply", "note"].includes(event.kind);
}

/** What a row has in common with its repetitions. A save or a reply repeats another only if its cause is the same. */
function likenessOf({ event, text }: Row, cause: string | undefined, isReceived: boolean): string {
  if (event.kind === "log") return text.replaceAll(/\d+/g, "");
  if (event.kind === "request" && !isReceived)
    return `unreceived ${text.replace(/^LOST | t\d+| \(not received\)/g, "")}`;
  // A peer that is cut off campaigns in one term after another.
  if (event.kind === "state" && !event.isLeader && cause?.startsWith("unreceived")) return "campaigns alone";
  return event.kind === "save" || event.kind === "reply" ? `${cause} ${text}` : text;
}

/** The text of a row as a summary shows it. */
export function shorten(text: string): string {
  const short = text.slice(0, MAX_TEXT).split("\n", MAX_TEXT_LINES).join("\n");
  return short === text ? text : `${short}... (cut)`;
}
