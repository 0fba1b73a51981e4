import { formatLatency } from "../../../base/quantities.ts";
import type { ActiveFaults, Frame, Moment, Setup } from "../frame.ts";
import { Chart } from "./chart.ts";
import { byId, write } from "./dom.ts";
import { FaultPanel } from "./fault-panel.ts";
import { HoldPanel } from "./hold-panel.ts";
import { LogGrid } from "./log-grid.ts";
import { MemberPanel } from "./member-panel.ts";
import { Moments } from "./moments.ts";
import { Ring } from "./ring.ts";
import { summary } from "./summary.ts";
import { TestPanel } from "./test-panel.ts";
import { Timeline } from "./timeline.ts";

const CHARTS = [
  {
    title: "Commits per second",
    hint: "Log entries that reached a majority's disks in the last second.",
    series: ["commits"],
    valuesOf: ({ commits }: Frame) => [commits],
  },
  {
    title: "Latency",
    hint: "Time from proposing a command to its acknowledgement: the median (p50) and the 99th percentile (p99).",
    series: ["p50", "p99"],
    format: formatLatency,
    valuesOf: ({ latency }: Frame) => [latency?.p50, latency?.p99],
  },
  {
    title: "Elections",
    hint: "Leaders elected since the start. Each election is also marked by a thin line in the other charts.",
    series: ["elections"],
    valuesOf: ({ elections }: Frame) => [elections],
  },
];

/** Shows the live cluster of the server that served this page. */
export function showLive(): void {
  const history = new Moments();
  /** The offset of the wall clock from the frames' clock, in milliseconds. */
  let ahead = 0;
  const timeOf = (at: number) => {
    const date = new Date(at + ahead);
    return `${date.toLocaleTimeString("en-GB")}.${String(date.getMilliseconds()).padStart(3, "0")}`;
  };
  const stream = new EventSource("live");
  const panel = new FaultPanel(stream);
  const members = new MemberPanel((fault) => panel.inject(fault));
  const holds = new HoldPanel((action) => panel.inject(action));
  const test = new TestPanel();
  const ring = new Ring(byId("ring"), (fault) => panel.inject(fault));
  const grid = new LogGrid(byId("grid"));
  let delayMs = 0;
  const timeline = new Timeline(history, timeOf, show);
  const charts = CHARTS.map((one) => ({
    chart: new Chart(one.title, one.hint, one.series, one.format),
    valuesOf: one.valuesOf,
  }));
  byId("charts").append(...charts.map(({ chart }) => chart.element));

  function show(): void {
    const { current } = timeline;
    const { present } = history;
    const view = current === undefined ? present : history.viewAt(current);
    write(byId("status"), `${current === undefined ? "" : `Paused at ${timeOf(current.at)}. `}${summary(view)}`);
    ring.show(view);
    grid.show(view);
    // Faults always apply to the live cluster, wherever the timeline is.
    panel.show(present.peers);
    members.show(present.peers);
    holds.offer(present.peers.map(({ id }) => id));
    timeline.show();
    const elections = history.moments.filter((moment) => "event" in moment && moment.event.type === "leader");
    const marks = elections.map(({ at }) => at);
    for (const { chart, valuesOf } of charts) {
      const samples = history.frames.map((frame) => ({ at: frame.at, values: valuesOf(frame) }));
      chart.show(samples, marks, current?.at);
    }
  }

  /** How long the last redraw took, in milliseconds. */
  let cost = 0;
  let timer: number | undefined;
  /** Schedules a redraw. Drawing takes at most half of the time, so a slow browser skips frames instead of lagging. */
  function showSoon(): void {
    timer ??= window.setTimeout(() => {
      timer = undefined;
      const begin = performance.now();
      show();
      cost = performance.now() - begin;
    }, cost);
  }
  /** Draws everything received so far, and shows why the stream has ended. */
  function showLast(reason: string): void {
    if (timer !== undefined) {
      clearTimeout(timer);
      timer = undefined;
      show();
    }
    write(byId("status"), reason);
    byId("script").hidden = true;
  }

  const read = <Type>(event: Event) => JSON.parse((event as MessageEvent<string>).data) as Type;
  stream.addEventListener("recent", (event) => {
    // After a reconnect, some of these are duplicates.
    const known = history.frames.at(-1)?.at ?? Number.NEGATIVE_INFINITY;
    history.addMoments(read<Moment[]>(event).filter(({ at }) => at > known));
  });
  stream.addEventListener("setup", (event) => {
    const setup = read<Setup>(event);
    delayMs = setup.delayMs;
    document.body.classList.toggle("slow", delayMs > 0);
    byId("send").hidden = !setup.canSendCommands;
    members.canDestroyDisks = setup.canDestroyDisks;
  });
  stream.addEventListener("faults", (event) => {
    const faults = read<ActiveFaults>(event);
    panel.showRule(faults.rule, delayMs);
    panel.disks = new Map(faults.disks);
    holds.show(faults.hold);
    byId("script").hidden = !faults.isScripted;
    ring.held = faults.hold?.match;
  });
  stream.addEventListener("test", (event) => test.show(read<string>(event)));
  stream.addEventListener("frame", (event) => {
    const frame = read<Frame>(event);
    ahead ||= Date.now() - frame.at;
    history.addFrame(frame);
    // A hidden tab runs no animations, so they would pile up.
    if (timeline.current === undefined && !document.hidden) {
      for (const flight of frame.flights) ring.fly(flight, frame.at - flight.at, delayMs);
    }
    showSoon();
  });
  stream.addEventListener("over", () => {
    stream.close();
    showLast("The cluster has stopped. This is its final state.");
  });
  stream.addEventListener("error", () => showLast("Connection lost. The process may have exited."));
}
