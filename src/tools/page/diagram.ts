import { pageHtml, withData } from "./document.ts";

/** A change of a peer's log: the index and the term of an entry, or an index alone, from which entries are removed. */
export type LogChange = readonly [peer: number, index: number, term?: number];

/** An event, drawn as a row of the diagram. */
export interface DiagramRow {
  /** The time, formatted. */
  readonly time: string;
  /** The column. Undefined for a row that spans all of them. */
  readonly peer: number | undefined;
  /** The class that styles the row. */
  readonly kind: string;
  readonly text: string;
  /** What the selected row shows in addition to its text. */
  readonly detail?: string | undefined;
  /** If a message is received here: the position of the row that sent it. */
  readonly sentIn?: number | undefined;
  /** If a message is sent here and lost: the peer that it was meant for. */
  readonly lostTo?: number | undefined;
  /** What the event reveals about the logs. */
  readonly changes?: readonly LogChange[] | undefined;
  /** The peer's role and term, if they change here. */
  readonly state?: { readonly role: string; readonly term: number } | undefined;
  /** The index up to which the peer has now applied its log. */
  readonly applied?: number | undefined;
}

/** A finished run as a diagram of messages, with a column for each peer. */
export interface Diagram {
  readonly title: string;
  /** The names of the columns. */
  readonly peers: readonly string[];
  /** How many of the first columns have a log. Default: all. */
  readonly logs?: number | undefined;
  /** In chronological order. The last one is shown first. */
  readonly rows: readonly DiagramRow[];
  /** What failed. Undefined if the run passed. */
  readonly problem: string | undefined;
  /** Why the run has neither passed nor failed. */
  readonly noVerdict?: string | undefined;
  /** The command that reproduces the run. */
  readonly command: string;
}

/** Renders a diagram as a self-contained HTML file. */
export async function diagramHtml(diagram: Diagram): Promise<string> {
  return withData(await pageHtml("diagram"), "diagram", diagram);
}
