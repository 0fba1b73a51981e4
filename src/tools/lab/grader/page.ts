import { inspect } from "node:util";
import { type DiagramRow, diagramHtml } from "../../page/diagram.ts";
import type { LabEvent } from "./events.ts";
import { isIndex, revealedLogs } from "./revealed-logs.ts";
import { revealedRoles } from "./revealed-roles.ts";
import { type Row, rowsOf, seconds } from "./rows.ts";

/** A browser cannot scroll through many more rows than this. Only an endless loop has as many. */
const MAX_ROWS = 200_000;
const DETAIL = { depth: 4, maxArrayLength: 5, maxStringLength: 60, breakLength: 48 };

/** A run of one test on a solution. */
export interface DrawnRun {
  readonly title: string;
  /** How many there are. */
  readonly peers: number;
  readonly events: readonly LabEvent[];
  /** Undefined if the run passed. */
  readonly failure:
    | {
        readonly message: string;
        readonly rule?: string | undefined;
        readonly peer?: number | undefined;
        readonly operations?: readonly number[];
      }
    | undefined;
  /** Why a script has neither passed nor failed. */
  readonly noVerdict?: string | undefined;
  /** The command that repeats the run. */
  readonly command: string;
}

/** Renders a run as a self-contained HTML file with a diagram of its messages. The failure is the last row. */
export function pageOf({ title, peers, events, failure, noVerdict, command }: DrawnRun): Promise<string> {
  const described = rowsOf(withinLimit(events));
  const changes = revealedLogs(described);
  const roles = revealedRoles(described);
  const rows = described.map((row, position): DiagramRow => {
    const { event, peer, text, sentIn, lostTo } = row;
    const applied = event.kind === "apply" && isIndex(event.index) ? event.index : undefined;
    const detail = event.kind === "request" ? inspect(event.args, DETAIL) : undefined;
    const revealed = { changes: changes[position], state: roles[position], applied };
    return { time: seconds(event.at), peer, kind: kindOf(row), text, detail, sentIn, lostTo, ...revealed };
  });
  if (failure !== undefined) rows.push(failureRow(failure, events));
  const names = Array.from({ length: peers }, (_, peer) => `peer ${peer}`);
  return diagramHtml({ title, peers: names, rows, problem: problemOf(failure), command, noVerdict });
}

/** The last events, as many as a page can show. */
export function withinLimit(events: readonly LabEvent[]): readonly LabEvent[] {
  const omitted = events.length - MAX_ROWS;
  const gap: LabEvent = { at: events[omitted]?.at ?? 0, kind: "note", text: `${omitted} earlier events omitted` };
  return omitted > 0 ? [gap, ...events.slice(omitted)] : events;
}

/** The row that follows the events of a run that has failed. */
export function failureRow(failure: NonNullable<DrawnRun["failure"]>, events: readonly LabEvent[]): DiagramRow {
  const time = seconds(events.at(-1)?.at ?? 0);
  const [headline, ...rest] = failure.message.split("\n");
  const detail = [...rest, failure.rule].join("\n");
  return { time, peer: failure.peer, kind: "failure", text: `FAILED: ${headline}`, detail };
}

/** The text above the diagram of a run that has failed. */
export function problemOf(failure: DrawnRun["failure"]): string | undefined {
  return failure && [failure.rule, failure.message].filter((part) => part !== undefined).join("\n");
}

function kindOf({ event, request }: Row): string {
  if (!("reply" in event)) return event.kind;
  const { reply } = event;
  if (reply === undefined) return "silence";
  if ("voteGranted" in reply) return reply.voteGranted ? event.kind : "rejection";
  if ("success" in reply) return reply.success ? event.kind : "rejection";
  // A snapshot is refused by a later term alone.
  return reply.term > (request?.args.term ?? reply.term) ? "rejection" : event.kind;
}
