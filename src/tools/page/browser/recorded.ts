import type { Moment } from "../frame.ts";
import { isHeartbeat } from "../heartbeat.ts";
import type { Recording } from "../recording.ts";
import { blankPeer } from "./cluster-view.ts";
import { byId, html, write } from "./dom.ts";
import { Moments } from "./moments.ts";
import { Ring } from "./ring.ts";
import { summary } from "./summary.ts";
import { Timeline } from "./timeline.ts";

/** Shows a finished run, positioned at its failure if it has one, and otherwise at its beginning. */
export function showRecorded({ title, peers, moments, problem, entry, faults, command }: Recording): void {
  document.title = `${title}, flotilla`;
  const history = new Moments(peers.map(blankPeer));
  history.addMoments(moments);
  for (const id of ["faults", "charts", "stop", "logs"]) byId(id).hidden = true;
  byId("cluster").hidden = peers.length === 0;
  byId("with-heartbeats").hidden = !moments.some((moment) => "step" in moment && isHeartbeat(moment.step));
  byId("run").hidden = false;
  write(byId("verdict"), problem === undefined ? "Passed" : "What failed");
  write(byId("violation"), problem ?? "All checks passed.");
  byId("taken").hidden = faults.length === 0;
  byId("taken").append(html("ul", {}, ...faults.map((fault) => html("li", {}, fault))));
  write(byId("command"), command);

  const ring = new Ring(byId("ring"), undefined);
  const timeOf = (at: number) => `${(at / 1_000).toFixed(4)} s`;
  // Highlight the peers that the message names.
  const broken = peers.filter((id) => new RegExp(`\\b${id.replaceAll(".", "\\.")}\\b`).test(problem ?? ""));
  const failing = momentOfCommand(moments, entry, broken);
  const show = () => {
    const { current = moments.at(-1) } = timeline;
    if (current === undefined) return;
    const view = history.viewAt(current);
    write(byId("status"), `${title}, after ${timeOf(current.at)}: ${peers.length > 0 ? summary(view) : "a solo run."}`);
    const isBroken = current === failing || ("event" in current && current.event.type === "broken");
    ring.show(view, isBroken ? broken : []);
    timeline.show();
  };
  const timeline = new Timeline(history, timeOf, show);
  timeline.go(problem === undefined ? moments[0] : (failing ?? moments.at(-1)));
}

/** Where the command of an entry is applied: last by one of the `suspects`, or else first by any peer. */
function momentOfCommand(moments: readonly Moment[], entry: number | undefined, suspects: readonly string[]) {
  const applying = moments.filter((one) => "step" in one && one.step.kind === "apply" && one.step.lastIndex === entry);
  return applying.findLast(({ peer }) => suspects.includes(peer)) ?? applying[0];
}
