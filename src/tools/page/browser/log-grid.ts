import type { PeerDebugState } from "../../../cluster/monitoring/debug-state.ts";
import { html, set, write } from "./dom.ts";
import { type Cell, cellOf, lastIndexes } from "./log-cells.ts";
import type { ClusterView } from "./moments.ts";
import { leaderOf } from "./summary.ts";

/** The maximum number of entries shown per log, and the minimum width of an entry in px. */
const MAX_ENTRIES = 24;
const CELL = 26;
/** The width of the peers' names and of the note after a row, in px. */
const MARGINS = 146;
/** How many colours style.css has for terms. */
const COLOURS = 6;

interface Row {
  readonly row: HTMLElement;
  readonly cells: readonly HTMLElement[];
  readonly note: HTMLElement;
}

/** The last entries of all logs: a row for each peer, a column for each index, and a colour for each term. */
export class LogGrid {
  readonly #container: HTMLElement;
  #heads: readonly HTMLElement[] = [];
  #rows = new Map<string, Row>();

  constructor(container: HTMLElement) {
    this.#container = container;
  }

  show({ peers, debugStates, moment }: ClusterView): void {
    const fitting = Math.floor((this.#container.clientWidth - MARGINS) / CELL);
    const indexes = lastIndexes(peers, Math.max(4, Math.min(MAX_ENTRIES, fitting)) - 1);
    // The `nextIndex` of a follower that has the whole log.
    indexes.push((indexes.at(-1) ?? 0) + 1);
    this.#arrange(
      peers.map(({ id }) => id),
      indexes.length,
    );
    for (const [at, head] of this.#heads.entries()) {
      const index = indexes[at] ?? 0;
      // A longer number needs the room of several columns.
      write(head, index < 1_000 || at % 4 === 0 ? String(index) : "");
    }
    const leader = moment === undefined ? leaderOf(peers) : undefined;
    const followers = debugStates.get(leader?.id ?? "")?.followers;
    for (const peer of peers) {
      const progress = followers?.find(({ id }) => id === peer.id);
      const drawn = this.#rows.get(peer.id);
      if (drawn === undefined) continue;
      set(drawn.row, { class: peer.state === "up" ? peer.role : "down" });
      for (const [at, cell] of drawn.cells.entries())
        showCell(cell, cellOf(peer, debugStates.get(peer.id), indexes[at] ?? 0), progress);
      const isBehind = peer.lastIndex < (indexes[0] ?? 0);
      write(drawn.note, isBehind ? `ends at ${peer.lastIndex}` : peer.isLearner ? "learner" : "");
    }
  }

  /** Redraws the table if the peers or the number of columns have changed. */
  #arrange(ids: readonly string[], columns: number): void {
    if (this.#heads.length === columns && [...this.#rows.keys()].join() === ids.join()) return;
    this.#heads = Array.from({ length: columns }, () => html("th", { scope: "col" }));
    this.#rows = new Map(
      ids.map((id) => {
        const cells = Array.from({ length: columns }, () => html("td"));
        const note = html("td", { class: "note" });
        const row = html("tr", { "data-log": id }, html("th", { scope: "row" }, id), ...cells, note);
        return [id, { row, cells, note }];
      }),
    );
    const head = html("tr", {}, html("td", { class: "name" }), ...this.#heads, html("td", { class: "note" }));
    this.#container.replaceChildren(html("table", {}, head, ...[...this.#rows.values()].map(({ row }) => row)));
  }
}

const MEANINGS: Readonly<Record<Cell["state"], string>> = {
  absent: "is not in this log",
  compacted: "is in the snapshot",
  committed: "is committed",
  uncommitted: "is not known to be committed",
};

/** @param progress the leader's view of this log. */
function showCell(element: HTMLElement, cell: Cell, progress: PeerDebugState["followers"][number] | undefined): void {
  const { index, state, term, isNoop } = cell;
  const ofTerm = term === undefined ? "" : ` of term ${term}${isNoop ? ", its leader's no-op," : ""}`;
  const marks = (["matchIndex", "nextIndex"] as const).filter((name) => progress?.[name] === index);
  const colour = term === undefined ? [] : [`term${term % COLOURS}`];
  set(element, {
    class: ["cell", `is-${state}`, ...colour, ...(isNoop ? ["noop"] : []), ...marks].join(" "),
    title: `Entry ${index}${ofTerm} ${MEANINGS[state]}.${marks.map((name) => ` It is the leader's ${name} for this peer.`).join("")}`,
  });
  write(element, term === undefined ? "" : String(term));
}
