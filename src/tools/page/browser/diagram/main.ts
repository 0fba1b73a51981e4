import type { Diagram } from "../../diagram.ts";
import { byId, set, svg, write } from "../dom.ts";
import { drawing } from "./drawing.ts";
import { HEADING_HEIGHT, type Layout, LINE_HEIGHT, layoutOf } from "./layout.ts";
import { logTable } from "./logs.ts";

/** In px. A narrower window scrolls sideways. */
const MIN_WIDTH = 600;

const diagram = JSON.parse(byId("diagram").textContent ?? "") as Diagram;
const { rows } = diagram;
const scroller = byId("scroller");
const picture = byId<SVGElement>("drawing");
const search = byId<HTMLInputElement>("search");
let selected = 0;
let layout = layOut();

/** Fits the diagram to the window. */
function layOut(): Layout {
  const sample = picture.appendChild(svg("text", {}, "0".repeat(100)));
  const characterWidth = sample.getBoundingClientRect().width / 100;
  const fitted = layoutOf(diagram, Math.max(MIN_WIDTH, scroller.clientWidth), characterWidth);
  byId("extent").style.height = `${HEADING_HEIGHT + fitted.topOf(rows.length) + LINE_HEIGHT}px`;
  return fitted;
}

function draw(): void {
  const height = scroller.clientHeight;
  set(picture, { width: layout.width, height });
  picture.replaceChildren(...drawing(diagram, layout, { height, top: scroller.scrollTop }, selected));
}

/** Shows the logs at a row, scrolled to their first conflict, else to where the shortest ends, else to their end. */
function showLogs(position: number): void {
  const [table, frame] = [byId("logs"), byId("log-scroller")];
  table.replaceChildren(...logTable(diagram, position));
  const [cells = []] = ["td.differs", "td:empty"]
    .map((selector) => [...table.querySelectorAll<HTMLElement>(selector)])
    .filter(({ length }) => length > 0);
  frame.scrollLeft = Math.min(table.offsetWidth, ...cells.map((cell) => cell.offsetLeft)) - frame.clientWidth / 2;
}

/** Shows a row with the logs at its time, and scrolls it into view. */
function select(position: number): void {
  const row = rows[position];
  if (row === undefined) return;
  selected = position;
  showLogs(position);
  write(byId("detail"), `${row.time} ${diagram.peers[row.peer ?? -1] ?? ""} ${row.text}\n${row.detail ?? ""}`);
  const bottom = HEADING_HEIGHT + layout.topOf(position + 1);
  // By whole lines, so that the heading cuts none.
  const least = Math.ceil((bottom - scroller.clientHeight) / LINE_HEIGHT) * LINE_HEIGHT;
  scroller.scrollTop = Math.min(layout.topOf(position), Math.max(scroller.scrollTop, least));
  draw();
}

/** Selects the nearest row with the text that is searched for, and wraps around at the ends. */
function find(direction: number): void {
  const wanted = search.value.toLowerCase();
  for (let distance = 1; distance <= rows.length; distance++) {
    const position = (selected + direction * distance + rows.length) % rows.length;
    if (!rows[position]?.text.toLowerCase().includes(wanted)) continue;
    select(position);
    return;
  }
  search.setCustomValidity("No row has this text.");
  search.reportValidity();
}

document.title = diagram.title;
write(byId("title"), diagram.title);
write(
  byId("problem"),
  diagram.problem ?? (diagram.noVerdict === undefined ? "Passed" : `No verdict: ${diagram.noVerdict}`),
);
write(byId("command"), diagram.command);
byId("problem").classList.toggle("failure", diagram.problem !== undefined);
byId("problem").classList.toggle("undecided", diagram.noVerdict !== undefined);

scroller.addEventListener("scroll", draw);
addEventListener("resize", () => {
  layout = layOut();
  select(selected);
});
picture.addEventListener("click", ({ clientY }) => {
  const y = clientY - scroller.getBoundingClientRect().top - HEADING_HEIGHT;
  if (y >= 0) select(layout.rowAt(y + scroller.scrollTop));
});
byId("end").addEventListener("click", () => select(rows.length - 1));
search.addEventListener("input", () => search.setCustomValidity(""));
addEventListener("keydown", (event) => {
  if (event.key === "Enter" && event.target === search) find(event.shiftKey ? 1 : -1);
  if (event.key !== "ArrowUp" && event.key !== "ArrowDown") return;
  event.preventDefault();
  select(selected + (event.key === "ArrowUp" ? -1 : 1));
});
select(rows.length - 1);
