import { inspect } from "node:util";
import { type DiagramRow, diagramHtml } from "../../page/diagram.ts";
import type { LabEvent } from "./events.ts";
import { isIndex, revealedLogs } from "./revealed-logs.ts";
import { rowsOf, seconds } from "./rows.ts";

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
    | { readonly message: string; readonly rule?: string | undefined; readonly peer?: number | undefined }
    | undefined;
  /** The command that repeats the run. */
  readonly command: string;
}

/** Renders a run as a self-contained HTML file with a diagram of its messages. The failure is the last row. */
export function pageOf({ title, peers, events, failure, command }: DrawnRun): Promise<string> {
  const omitted = events.length - MAX_ROWS;
  const gap: LabEvent = { at: events[omitted]?.at ?? 0, kind: "note", text: `${omitted} earlier events omitted` };
  const described = rowsOf(omitted > 0 ? [gap, ...events.slice(omitted)] : events);
  const changes = revealedLogs(described);
  const rows = described.map(({ event, peer, text, sentIn, lostTo }, position): DiagramRow => {
    const kind = event.kind === "answer" && event.reply === undefined ? "silence" : event.kind;
    const applied = event.kind === "apply" && isIndex(event.index) ? event.index : undefined;
    const detail = event.kind === "request" ? inspect(event.args, DETAIL) : undefined;
    return { time: seconds(event.at), peer, kind, text, detail, sentIn, lostTo, changes: changes[position], applied };
  });
  if (failure !== undefined) {
    const time = seconds(events.at(-1)?.at ?? 0);
    rows.push({ time, peer: failure.peer, kind: "failure", text: `FAILED: ${failure.message}`, detail: failure.rule });
  }
  const problem = failure && [failure.rule, failure.message].filter((part) => part !== undefined).join("\n");
  const names = Array.from({ length: peers }, (_, peer) => `peer ${peer}`);
  return diagramHtml({ title, peers: names, rows, problem, command });
}
