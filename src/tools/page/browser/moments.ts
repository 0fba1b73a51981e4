import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { PeerDebugState } from "../../../cluster/monitoring/debug-state.ts";
import type { Frame, LinkFrame, Moment } from "../frame.ts";
import { after, blankPeer, type ShownPeer } from "./cluster-view.ts";
import { type Explanation, explain } from "./explain.ts";
import { cellOf, debugStatesOf } from "./log-cells.ts";
import { type Ballot, type Tally, tallyOf } from "./votes.ts";

/** The minimum numbers of moments and frames that are kept. Older ones are dropped at 1.5 times these numbers. */
const KEPT_MOMENTS = 20_000;
const KEPT_FRAMES = 3_000;
/** How many preceding moments are searched for the message that caused a moment. */
const MAX_LOOK_BACK = 200;
/** How many are searched for the request and the reply of a vote, which may have been delayed. */
const MAX_VOTE_LOOK_BACK = 5_000;

/** The cluster as the ring shows it. */
export interface ClusterView {
  readonly peers: readonly ShownPeer[];
  readonly links: readonly LinkFrame[];
  /** For each peer, a debug state whose terms are those of its log. Its timer and followers are current only in the present. */
  readonly debugStates: ReadonlyMap<string, PeerDebugState>;
  readonly repairing: readonly string[];
  /** The votes of each peer that campaigns. */
  readonly tallies: ReadonlyMap<string, Tally>;
  /** The moment that is shown. Undefined: the present. */
  readonly moment: Moment | undefined;
}

/** The recorded frames and the moments between them, both in chronological order. */
export class Moments {
  #moments: Moment[] = [];
  #frames: Frame[] = [];
  readonly #first: readonly PeerStatus[];
  /** Caches the peers' statuses after each moment that has been viewed. */
  readonly #known = new WeakMap<Moment, readonly PeerStatus[]>();

  /** @param first the peers before the first frame. */
  constructor(first: readonly PeerStatus[] = []) {
    this.#first = first;
  }

  get moments(): readonly Moment[] {
    return this.#moments;
  }

  get frames(): readonly Frame[] {
    return this.#frames;
  }

  /** The latest state. */
  get present(): ClusterView {
    const frame = this.#frames.at(-1);
    const { peers = this.#first, links = [], repairing = [] } = frame ?? {};
    const tallies = this.#talliesAt(this.#moments.length - 1, peers);
    return { peers, links, repairing, tallies, debugStates: new Map(frame && debugStatesOf(frame)), moment: undefined };
  }

  addFrame(frame: Frame): void {
    this.#frames.push(frame);
    if (this.#frames.length > KEPT_FRAMES * 1.5) this.#frames = this.#frames.slice(-KEPT_FRAMES);
    this.addMoments(frame.moments);
  }

  /** Inserts moments by time. Each peer reports its own in order, but reports from different peers may be reordered. */
  addMoments(moments: readonly Moment[]): void {
    for (const moment of moments) {
      let at = this.#moments.length;
      while (at > 0 && (this.#moments[at - 1]?.at ?? 0) > moment.at) at--;
      if (at === this.#moments.length) this.#moments.push(moment);
      else this.#moments.splice(at, 0, moment);
    }
    if (this.#moments.length > KEPT_MOMENTS * 1.5) this.#moments = this.#moments.slice(-KEPT_MOMENTS);
  }

  /** The cluster right after a moment: the preceding frame, updated with everything that happened since. */
  viewAt(moment: Moment): ClusterView {
    const frame = this.#frames.findLast(({ at }) => at <= moment.at);
    const place = this.#moments.lastIndexOf(moment);
    const peers = this.#peersAfter(place, frame);
    const links = frame === undefined ? this.#linksAfter(place) : frame.links.filter(({ fault }) => fault !== "none");
    const [debugStates, tallies] = [this.#debugStatesAt(place, frame), this.#talliesAt(place, peers)];
    return { peers, links, debugStates, tallies, repairing: frame?.repairing ?? [], moment };
  }

  #talliesAt(place: number, peers: readonly PeerStatus[]): Map<string, Tally> {
    const voters = peers.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
    const candidates = peers.filter(({ state, role }) => state === "up" && role.endsWith("candidate"));
    return new Map(candidates.map((peer) => [peer.id, tallyOf(peer, voters, this.#moments, place)]));
  }

  /**
   * The terms of the logs after the moment at `place`. A log only grows between truncations, so the next frame has
   * them, unless the log is truncated or replaced by a snapshot before that frame.
   */
  #debugStatesAt(place: number, frame: Frame | undefined): Map<string, PeerDebugState> {
    const next = this.#frames[frame === undefined ? 0 : this.#frames.lastIndexOf(frame) + 1];
    const earlier = frame === undefined ? [] : debugStatesOf(frame);
    if (next === undefined) return new Map(earlier);
    const truncated = new Set<string>();
    for (let at = place + 1; ; at++) {
      const moment = this.#moments[at];
      if (moment === undefined || moment.at > next.at) break;
      const step = "step" in moment ? moment.step : undefined;
      if (step?.kind === "truncate" || (step?.kind === "snapshot" && step.installed)) truncated.add(moment.peer);
    }
    return new Map([...earlier, ...debugStatesOf(next).filter(([id]) => !truncated.has(id))]);
  }

  /** The links that are cut after the moment at `place`, according to the events. */
  #linksAfter(place: number): LinkFrame[] {
    const ids = this.#first.map(({ id }) => id);
    return ids.flatMap((from) => {
      const last = this.#moments.findLast((moment, at) => {
        return at <= place && moment.peer === from && "event" in moment && moment.event.type === "reach";
      });
      if (last === undefined || !("event" in last)) return [];
      const reached = last.event["peers"] as readonly string[];
      const cut = ids.filter((to) => to !== from && !reached.includes(to));
      return cut.map((to): LinkFrame => ({ from, to, fault: "blocked", flows: {}, perSecond: 0, lostPerSecond: 0 }));
    });
  }

  /** The peers after the moment at `place`. Replays from the frame, or from a later moment that is cached. */
  #peersAfter(place: number, frame: Frame | undefined): readonly PeerStatus[] {
    const since = frame?.at ?? Number.NEGATIVE_INFINITY;
    const passed: Moment[] = [];
    let peers = frame?.peers ?? this.#first;
    for (let at = place; at >= 0; at--) {
      const moment = this.#moments[at];
      if (moment === undefined || moment.at < since) break;
      const known = this.#known.get(moment);
      if (known !== undefined) {
        peers = known;
        break;
      }
      passed.push(moment);
    }
    for (const moment of passed.reverse()) peers = peers.map((peer) => after(peer, moment));
    const last = passed.at(-1);
    if (last !== undefined) this.#known.set(last, peers);
    return peers;
  }

  /** What led to the refusal of a vote that is sent or received at `place`. Undefined if that was not recorded. */
  #ballotOf(moment: Moment, place: number): Ballot | undefined {
    if (!("step" in moment) || !("message" in moment.step)) return undefined;
    const { step } = moment;
    if (!("voteGranted" in step.message) || step.message.voteGranted) return undefined;
    const [id, candidate] = step.kind === "send" ? [moment.peer, step.to] : [step.from, moment.peer];
    const earlier = this.#moments.slice(Math.max(0, place - MAX_VOTE_LOOK_BACK), place + 1);
    const own = earlier.flatMap((one) => (one.peer === id && "step" in one ? [one] : []));
    const json = JSON.stringify(step.message);
    const sentAt = own.findLastIndex(
      ({ step: one }) => one.kind === "send" && one.to === candidate && JSON.stringify(one.message) === json,
    );
    const sent = own[sentAt];
    if (sent === undefined) return undefined;
    const { peers, debugStates } = this.viewAt(sent);
    const voter = peers.find((peer) => peer.id === id);
    const steps = own.slice(0, sentAt).map((one) => one.step);
    const request = steps
      .flatMap((one) =>
        one.kind === "receive" && one.from === candidate && "lastLogIndex" in one.message ? [one.message] : [],
      )
      .findLast(({ type }) => `${type}Reply` === step.message.type);
    if (voter === undefined || request === undefined) return undefined;
    const news = steps.findLast(({ kind }) => kind === "peer-died" || kind === "follow" || kind === "start");
    const lastTerm = cellOf(voter, debugStates.get(id), voter.lastIndex).term;
    return { candidate, request, voter, lastTerm, isLeaderDead: news?.kind === "peer-died" };
  }

  /** Describes a moment and the reason for it. */
  explain(moment: Moment): Explanation {
    const place = this.#moments.lastIndexOf(moment);
    const before = this.#moments[place - 1];
    const peers = before === undefined ? this.#first : this.viewAt(before).peers;
    const isOfPeer = ({ id }: PeerStatus) => id === moment.peer;
    const peer = peers.find(isOfPeer) ?? this.present.peers.find(isOfPeer) ?? blankPeer(moment.peer);
    const received = this.#moments
      .slice(Math.max(0, place - MAX_LOOK_BACK), place)
      .findLast((one) => one.peer === moment.peer && "step" in one && one.step.kind === "receive");
    const step = received !== undefined && "step" in received ? received.step : undefined;
    return explain(moment, {
      peer,
      received: step?.kind === "receive" ? step : undefined,
      ballot: this.#ballotOf(moment, place),
      majority:
        Math.floor((peers.length > 0 ? peers : this.present.peers).filter(({ isLearner }) => !isLearner).length / 2) +
        1,
    });
  }
}
