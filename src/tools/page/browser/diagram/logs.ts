import type { Diagram } from "../../diagram.ts";
import { html } from "../dom.ts";

/** Logs up to this length are shown whole. */
const SHORT_LOG = 12;

/** The rows of a table of each peer's log, as it is known after the row at `position`. */
export function logTable({ peers, rows, logs: count }: Diagram, position: number): HTMLElement[] {
  const logs = peers.slice(0, count).map((name) => ({ name, terms: [] as (number | undefined)[], applied: 0 }));
  for (const { peer, changes = [], applied } of rows.slice(0, position + 1)) {
    for (const [owner, index, term] of changes) {
      const terms = logs[owner]?.terms ?? [];
      if (term === undefined) terms.length = index;
      else terms[index] = term;
    }
    const log = logs[peer ?? -1];
    if (log !== undefined && applied !== undefined) log.applied = applied;
  }

  // Long logs are shown around the places that matter: where each ends, is applied, and changes its term.
  const places = logs.flatMap(({ terms, applied }) => [terms.length - 1, applied, applied + 1]);
  const last = Math.max(0, ...logs.map(({ terms, applied }) => Math.max(terms.length - 1, applied)));
  const beginsTerm = (index: number) => logs.some(({ terms }) => terms[index] !== terms[index - 1]);
  const isShown = (index: number) => last <= SHORT_LOG || places.includes(index) || beginsTerm(index);
  const indexes = Array.from({ length: last }, (_, at) => at + 1).filter(isShown);
  const heading = indexes.map((index, at) =>
    html("th", {}, `${index > (indexes[at - 1] ?? 0) + 1 ? "…" : ""}${index}`),
  );
  const lines = logs.map(({ name, terms, applied }) => {
    const cells = indexes.map((index) => {
      const term = terms[index];
      const differs = term !== undefined && logs.some((other) => (other.terms[index] ?? term) !== term);
      const text = index < terms.length || index <= applied ? String(term ?? "?") : "";
      return html("td", { class: `${index <= applied ? "applied" : ""} ${differs ? "differs" : ""}` }, text);
    });
    return html("tr", {}, html("th", {}, name), ...cells);
  });
  return [html("tr", {}, html("th", {}, "index"), ...heading), ...lines];
}
