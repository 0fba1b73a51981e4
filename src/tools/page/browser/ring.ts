import type { PeerDebugState } from "../../../cluster/monitoring/debug-state.ts";
import type { Flight, Flow, HoldView, LinkFrame } from "../frame.ts";
import type { ManualFault } from "../manual-fault.ts";
import { isRefusal } from "../refusal.ts";
import type { ShownPeer } from "./cluster-view.ts";
import { set, short, svg, write } from "./dom.ts";
import { isLeftOf, type Layout, layoutOf, lineBetween, type Point } from "./geometry.ts";
import type { ClusterView } from "./moments.ts";
import { tallyText } from "./votes.ts";

/** Below this width, in px, the ring uses the phone layout. */
const NARROW = 560;
/** A pointer movement shorter than this, in px, is a click rather than a drag. */
const CLICK = 8;
/** How long a link's dots keep the colour of a rare message, which would otherwise only flash. In milliseconds. */
const SHOWN_MS = 900;
/** The minimum time between updates of a number, in milliseconds, so that it can be read. */
const LABEL_MS = 1_000;
/**
 * The gap between dots, by order of magnitude of the message rate. Each divides the distance of one animation cycle.
 */
const GAPS = [120, 60, 40, 30, 24, 20];

/** The rarest kinds first: they are shown when several kinds are on a link. */
const FLOWS: readonly Flow[] = ["votes", "snapshots", "entries", "answers", "reads"];

type Traffic = Omit<LinkFrame, "from" | "to">;
const NO_TRAFFIC = { flows: {}, perSecond: 0, lostPerSecond: 0 };

interface DrawnLink {
  readonly group: SVGGElement;
  readonly flow: SVGLineElement;
  readonly rate: SVGTextElement;
  readonly title: SVGTitleElement;
  shown: { readonly flow: Flow; readonly until: number };
  isBlocked: boolean;
}

interface DrawnPeer {
  readonly group: SVGGElement;
  readonly role: SVGTextElement;
  readonly term: SVGTextElement;
  readonly log: SVGTextElement;
  readonly tally: SVGTextElement;
  readonly bars: readonly SVGRectElement[];
  readonly timer: SVGGElement;
  readonly title: SVGTitleElement;
}

/** Draws the peers in a ring, with the messages between them. Dragging a line across the ring partitions it. */
export class Ring {
  /** The links whose messages are held. */
  held: HoldView["match"] | undefined;
  readonly #root = svg("svg", { class: "ring", role: "group", "aria-label": "The peers in a ring" });
  readonly #inject: ((fault: ManualFault) => void) | undefined;
  #layout: Layout | undefined;
  #peers = new Map<string, DrawnPeer>();
  #links = new Map<string, DrawnLink>();
  readonly #step = svg("g", { class: "step" });
  readonly #flights = svg("g", { class: "flights" });
  readonly #knife = svg("line", { class: "knife" });
  #labelledAt = 0;

  /** @param inject receives the faults that the user draws. If undefined, the ring is read-only. */
  constructor(container: Element, inject: ((fault: ManualFault) => void) | undefined) {
    container.append(this.#root);
    this.#inject = inject;
    if (inject !== undefined) this.#listen();
  }

  /** @param broken the peers involved in a violation. */
  show({ peers, links, debugStates, repairing, tallies, moment }: ClusterView, broken: readonly string[] = []): void {
    this.#arrange(peers.map(({ id }) => id));
    const last = Math.max(...peers.map(({ lastIndex }) => lastIndex));
    // The bars span at least one entry, so that a log that is all in a snapshot is not drawn as empty.
    const first = Math.min(Math.max(0, last - 1), ...peers.map(({ snapshotIndex }) => snapshotIndex));
    for (const peer of peers) {
      const marks = `${moment?.peer === peer.id ? " current" : ""}${broken.includes(peer.id) ? " broken" : ""}`;
      const target = moment === undefined ? debugStates.get(peer.id)?.transferTarget : undefined;
      this.#showPeer(peer, first, last, marks, repairing.includes(peer.id) ? "⟳ repair" : labelOf(peer, target));
      write(this.#peers.get(peer.id)?.tally as Element, tallyText(tallies.get(peer.id) ?? []));
      this.#showTimer(
        peer.id,
        moment === undefined && peer.state === "up" ? debugStates.get(peer.id)?.timer : undefined,
      );
    }
    if (moment !== undefined) this.#flights.replaceChildren();
    const now = performance.now();
    const byName = new Map(links.map((link) => [nameOf(link.from, link.to), link]));
    const isLabelling = moment !== undefined || now - this.#labelledAt >= LABEL_MS;
    if (isLabelling) this.#labelledAt = now;
    for (const [name, drawn] of this.#links) {
      const link = byName.get(name);
      // While the timeline is paused, only the current step's message is shown.
      const traffic = (moment === undefined ? link : undefined) ?? { ...NO_TRAFFIC, fault: link?.fault ?? "none" };
      this.#showLink(drawn, traffic, now);
      if (isLabelling) this.#labelLink(drawn, traffic);
    }
    this.#showStep(moment);
  }

  /**
   * Moves a message along its link. On a link that is cut or held, it gets only halfway.
   * @param ageMs how long ago it was sent.
   * @param delayMs how long it takes.
   */
  fly({ from, to, flow, label, isRefusal: isRefused }: Flight, ageMs: number, delayMs: number): void {
    const line = this.#lineOf(from, to);
    if (line === undefined || ageMs >= delayMs) return;
    const dot = svg("g", { class: `flight ${isRefused ? "refusal" : flow}` }, svg("circle", { r: label ? 8 : 4 }));
    dot.append(svg("text", { y: -12, "text-anchor": "middle" }, isRefused ? `✕ ${label}` : label));
    this.#flights.append(dot);
    const places = line.map(({ x, y }) => ({ transform: `translate(${x}px, ${y}px)` }));
    const isHeld = this.held !== undefined && (this.held.from ?? from) === from && (this.held.to ?? to) === to;
    const iterations = isHeld || this.#links.get(nameOf(from, to))?.isBlocked ? 0.5 : 1;
    dot.animate(places, { duration: delayMs, delay: -ageMs, iterations, fill: "both" }).onfinish = () => dot.remove();
  }

  #lineOf(from: string, to: string): readonly [Point, Point] | undefined {
    if (this.#layout === undefined) return undefined;
    const ids = [...this.#peers.keys()];
    const [start, end] = [this.#layout.places[ids.indexOf(from)], this.#layout.places[ids.indexOf(to)]];
    return start === undefined || end === undefined ? undefined : lineBetween(start, end, this.#layout);
  }

  #showTimer(id: string, timer: PeerDebugState["timer"]): void {
    const drawn = this.#peers.get(id)?.timer;
    if (drawn === undefined) return;
    set(drawn, { class: timer === undefined ? "timer off" : "timer" });
    const left = timer === undefined ? 0 : Math.min(1, timer.leftMs / timer.maxMs);
    set(drawn.lastElementChild as Element, { "stroke-dashoffset": (1 - left).toFixed(3) });
  }

  /** Redraws everything if the peers or the page width have changed. */
  #arrange(ids: readonly string[]): void {
    const isNarrow = this.#root.clientWidth > 0 && this.#root.clientWidth < NARROW;
    const layout = layoutOf(ids.length, isNarrow);
    if (this.#layout?.width === layout.width && [...this.#peers.keys()].join() === ids.join()) return;
    this.#layout = layout;
    set(this.#root, { viewBox: `0 0 ${layout.width} ${layout.height}` });
    const placeOf = new Map(ids.map((id, at) => [id, layout.places[at] ?? { x: 0, y: 0 }]));
    this.#links = new Map();
    for (const [from, start] of placeOf) {
      for (const [to, end] of placeOf) {
        if (from !== to) this.#links.set(nameOf(from, to), this.#drawLink(from, to, lineBetween(start, end, layout)));
      }
    }
    this.#peers = new Map([...placeOf].map(([id, place]) => [id, drawPeer(id, place, layout)]));
    this.#root.replaceChildren(
      ...[...this.#links.values()].map(({ group }) => group),
      ...[...this.#peers.values()].map(({ group }) => group),
      this.#flights,
      this.#step,
      this.#knife,
    );
  }

  #drawLink(from: string, to: string, [begin, end]: readonly [Point, Point]): DrawnLink {
    const line = { x1: begin.x, y1: begin.y, x2: end.x, y2: end.y };
    const flow = svg("line", { ...line, class: "flow" });
    const middle = { x: (begin.x + end.x) / 2, y: (begin.y + end.y) / 2 };
    const near = { x: begin.x + (end.x - begin.x) * 0.3, y: begin.y + (end.y - begin.y) * 0.3 };
    const rate = svg("text", { ...near, class: "rate", "text-anchor": "middle", dy: "0.35em" });
    const title = svg("title");
    const cut = svg("path", { class: "cut", d: `M${middle.x - 6} ${middle.y - 6}l12 12m0 -12l-12 12` });
    const group = svg("g", { class: "link", "data-from": from, "data-to": to }, title);
    group.append(svg("line", { ...line, class: "wire" }), flow, rate, cut, svg("line", { ...line, class: "hit" }));
    return {
      group,
      flow,
      rate,
      title,
      shown: { flow: "entries", until: 0 },
      isBlocked: false,
    };
  }

  #showPeer(peer: ShownPeer, first: number, last: number, marks: string, label: string): void {
    const drawn = this.#peers.get(peer.id);
    if (drawn === undefined || this.#layout === undefined) return;
    const { id, role, currentTerm, votedFor, commitIndex, lastApplied, snapshotIndex, lastIndex } = peer;
    const isUp = peer.state === "up" || peer.state === "paused";
    const state = peer.isHanging ? "hanging" : peer.state;
    set(drawn.group, { class: `peer ${isUp ? role : "down"} ${state}${peer.isLearner ? " learner" : ""}${marks}` });
    write(drawn.role, label);
    write(drawn.term, `term ${currentTerm}, ${votedFor === undefined ? "no vote" : `voted ${votedFor}`}`);
    const isCompacted = snapshotIndex > 0 && snapshotIndex === lastIndex;
    write(drawn.log, `${isCompacted ? "snapshot at" : "committed"} ${commitIndex.toLocaleString("en")}`);
    const width = this.#layout.card.width - 20;
    const scale = width / Math.max(1, last - first);
    const ends = [snapshotIndex, lastApplied, commitIndex, lastIndex].map((index) =>
      Math.max(0, Math.min(width, (index - first) * scale)),
    );
    let from = 0;
    for (const [at, bar] of drawn.bars.entries()) {
      const to = Math.max(from, ends[at] ?? 0);
      set(bar, { x: (10 + from).toFixed(1), width: (to - from).toFixed(1) });
      from = to;
    }
    write(
      drawn.title,
      `${id} is ${state}, ${role} in term ${currentTerm}. Last index ${lastIndex}, commit index ${commitIndex}, last applied ${lastApplied}, snapshot index ${snapshotIndex}.`,
    );
  }

  #showLink(drawn: DrawnLink, { flows, perSecond, fault }: Traffic, now: number): void {
    const rarest = FLOWS.find((flow) => flows[flow] !== undefined);
    const isRarer = rarest !== undefined && FLOWS.indexOf(rarest) < FLOWS.indexOf(drawn.shown.flow);
    if (rarest !== undefined && (isRarer || now > drawn.shown.until)) {
      drawn.shown = { flow: rarest, until: now + SHOWN_MS };
    }
    const tenfold = Math.min(GAPS.length - 1, Math.max(0, Math.floor(Math.log10(perSecond))));
    drawn.isBlocked = fault === "blocked";
    set(drawn.group, { class: `link ${fault} ${perSecond === 0 ? "idle" : drawn.shown.flow}` });
    set(drawn.flow, { "stroke-dasharray": `0.01 ${(GAPS[tenfold] ?? 20) - 0.01}`, "stroke-width": 4 + tenfold });
  }

  #labelLink({ group, rate, title, isBlocked }: DrawnLink, { perSecond, lostPerSecond, fault }: Traffic): void {
    // A cut link loses everything, so its loss rate is not worth showing.
    const isLossy = lostPerSecond > 0 && !isBlocked;
    const rates = [perSecond === 0 ? "" : `${short(perSecond)}/s`, isLossy ? `${short(lostPerSecond)}/s lost` : ""];
    write(rate, rates.filter((text) => text !== "").join(", "));
    const { from, to } = group.dataset;
    const state = {
      none: "",
      disturbed: " It has a fault, a hold or the delay of slow motion.",
      blocked: " It is cut.",
    }[fault];
    const hint = this.#inject === undefined ? "" : ` Click to ${isBlocked ? "undo a cut of" : "cut"} this direction.`;
    const messages = `${short(perSecond)} messages per second, ${short(lostPerSecond)} lost.`;
    write(title, `${from} to ${to}: ${messages}${state}${hint}`);
  }

  /** Shows the message of the timeline's current moment. */
  #showStep(moment: ClusterView["moment"]): void {
    this.#step.replaceChildren();
    if (moment === undefined || !("step" in moment)) return;
    const { step, peer } = moment;
    if (step.kind !== "send" && step.kind !== "receive") return;
    const [from, to] = step.kind === "send" ? [peer, step.to] : [step.from, peer];
    const line = this.#lineOf(from, to);
    if (line === undefined) return;
    const [begin, tip] = line;
    const angle = (Math.atan2(tip.y - begin.y, tip.x - begin.x) * 180) / Math.PI;
    this.#step.append(
      svg("line", { x1: begin.x, y1: begin.y, x2: tip.x, y2: tip.y }),
      svg("path", { d: "M0 0l-14 -7v14z", transform: `translate(${tip.x} ${tip.y}) rotate(${angle})` }),
      svg(
        "text",
        { x: (begin.x + tip.x) / 2, y: (begin.y + tip.y) / 2 - 8, "text-anchor": "middle" },
        `${isRefusal(step.message) ? "✕ " : ""}${step.message.type}`,
      ),
    );
  }

  /** Turns a line across the ring into a partition, and a click on a link into a cut. */
  #listen(): void {
    let begin:
      | { readonly point: Point; readonly x: number; readonly y: number; readonly link: Element | null }
      | undefined;
    let isDrawing = false;
    const pointOf = (event: PointerEvent): Point => {
      const matrix = this.#root.getScreenCTM()?.inverse();
      const { x, y } = new DOMPoint(event.clientX, event.clientY).matrixTransform(matrix);
      return { x, y };
    };
    const end = () => {
      begin = undefined;
      isDrawing = false;
      this.#knife.removeAttribute("data-on");
      for (const { group } of this.#peers.values()) group.removeAttribute("data-side");
    };
    this.#root.addEventListener("pointerdown", (event) => {
      if (event.button !== 0) return;
      const link = (event.target as Element).closest(".link");
      begin = { point: pointOf(event), x: event.clientX, y: event.clientY, link };
    });
    this.#root.addEventListener("pointermove", (event) => {
      if (begin === undefined) return;
      if (!isDrawing && Math.hypot(event.clientX - begin.x, event.clientY - begin.y) < CLICK) return;
      if (!isDrawing) this.#root.setPointerCapture(event.pointerId);
      isDrawing = true;
      const { point } = begin;
      const tip = pointOf(event);
      set(this.#knife, { x1: point.x, y1: point.y, x2: tip.x, y2: tip.y, "data-on": "" });
      const [left] = this.#sides(point, tip);
      for (const [id, { group }] of this.#peers) set(group, { "data-side": left.includes(id) ? "left" : "right" });
    });
    this.#root.addEventListener("pointerup", (event) => {
      const link = begin?.link as HTMLElement | SVGGElement | null | undefined;
      if (begin !== undefined && isDrawing) {
        const groups = this.#sides(begin.point, pointOf(event));
        if (groups.every((group) => group.length > 0)) this.#inject?.({ kind: "partition", groups: [...groups] });
      } else if (link) {
        const { from = "", to = "" } = link.dataset;
        this.#inject?.({ kind: "link", from, to, blocked: !this.#links.get(nameOf(from, to))?.isBlocked });
      }
      end();
    });
    this.#root.addEventListener("pointercancel", end);
  }

  /** The peers on each side of a line. */
  #sides(begin: Point, end: Point): readonly [string[], string[]] {
    const ids = [...this.#peers.keys()];
    const isLeft = (_: string, at: number) => {
      const place = this.#layout?.places[at];
      return place !== undefined && isLeftOf(place, begin, end);
    };
    const left = ids.filter(isLeft);
    return [left, ids.filter((id) => !left.includes(id))];
  }
}

const STATES: Readonly<Record<string, string>> = {
  down: "✕ down",
  paused: "‖ paused",
  wedged: "✕ wedged",
  "given-up": "✕ failed",
};

/** The role label on a peer's card. @param target the peer to which it is transferring its leadership. */
function labelOf({ state, role, isLearner, isHanging }: ShownPeer, target: string | undefined): string {
  if (isHanging) return "‖ hangs";
  if (state !== "up") return STATES[state] ?? state;
  if (role === "leader") return target === undefined ? "★ leader" : `★ → ${target}`;
  return isLearner ? "learner" : role;
}

function drawPeer(id: string, { x, y }: Point, { card, hasDetails }: Layout): DrawnPeer {
  const { width, height } = card;
  const group = svg("g", {
    class: "peer",
    "data-peer": id,
    transform: `translate(${x - width / 2} ${y - height / 2})`,
  });
  const title = svg("title");
  const isTiny = height < 30;
  const name = svg("text", { class: "name", x: isTiny ? 4 : 10, y: isTiny ? 14 : height > 60 ? 23 : 16 }, id);
  const role = svg("text", { class: "role", x: hasDetails ? width - 10 : 10, y: hasDetails ? 23 : 32 });
  if (hasDetails) set(role, { "text-anchor": "end" });
  const term = svg("text", { x: 10, y: 43 });
  const log = svg("text", { x: 10, y: 61 });
  const tally = svg("text", { class: "tally", x: width / 2, y: height + 16, "text-anchor": "middle" });
  const bars = ["snapshot", "applied", "committed", "rest"].map((part) =>
    svg("rect", { class: part, y: height - 19, height: 9, x: 10, width: 0 }),
  );
  // A pie that empties: the stroke of the inner circle is as wide as the outer one's radius.
  const timer = svg(
    "g",
    { class: "timer off", transform: `translate(${width - 2} 2) rotate(-90)` },
    svg("title", {}, "Its election timer. It campaigns when this runs out."),
    svg("circle", { class: "dial", r: 11 }),
    svg("circle", { class: "left", r: 4.5, pathLength: 1 }),
  );
  group.append(title, svg("rect", { class: "card", width, height, rx: 8 }), name);
  if (!isTiny) group.append(role, timer);
  if (hasDetails) {
    group.append(
      term,
      log,
      svg("rect", { class: "trough", x: 10, y: height - 19, width: width - 20, height: 9 }),
      ...bars,
    );
  }
  group.append(tally);
  return { group, role, term, log, tally, bars, timer, title };
}

function nameOf(from: string, to: string): string {
  return `${from} ${to}`;
}
