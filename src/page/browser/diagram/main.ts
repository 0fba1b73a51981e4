import type { Diagram } from "../../diagram.ts";
import { byId, set, write } from "../dom.ts";
import { drawing, ROW_HEIGHT } from "./drawing.ts";
import { logTable } from "./logs.ts";

/** In px. A narrower window scrolls sideways. */
const MIN_WIDTH = 800;

const diagram = JSON.parse(byId("diagram").textContent ?? "") as Diagram;
const { rows } = diagram;
const scroller = byId("scroller");
const picture = byId<SVGElement>("drawing");
const search = byId<HTMLInputElement>("search");
let selected = 0;

function draw(): void {
  const size = { width: Math.max(MIN_WIDTH, scroller.clientWidth), height: scroller.clientHeight };
  set(picture, size);
  picture.replaceChildren(...drawing(diagram, { ...size, top: scroller.scrollTop }, selected));
}

/** Shows a row with the logs at its time, and scrolls it into view. */
function select(position: number): void {
  const row = rows[position];
  if (row === undefined) return;
  selected = position;
  byId("logs").replaceChildren(...logTable(diagram, position));
  byId("log-scroller").scrollLeft = byId("logs").offsetWidth;
  write(byId("detail"), `${row.time} ${diagram.peers[row.peer ?? -1] ?? ""} ${row.text}\n${row.detail ?? ""}`);
  const top = position * ROW_HEIGHT;
  scroller.scrollTop = Math.min(top, Math.max(scroller.scrollTop, top + 3 * ROW_HEIGHT - scroller.clientHeight));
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
write(byId("problem"), diagram.problem ?? "Passed");
write(byId("command"), diagram.command);
byId("problem").classList.toggle("failure", diagram.problem !== undefined);
byId("extent").style.height = `${(rows.length + 2) * ROW_HEIGHT}px`;

scroller.addEventListener("scroll", draw);
addEventListener("resize", draw);
picture.addEventListener("click", ({ clientY }) => {
  select(Math.floor((clientY - scroller.getBoundingClientRect().top + scroller.scrollTop) / ROW_HEIGHT) - 1);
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
