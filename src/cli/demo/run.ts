import { performance } from "node:perf_hooks";
import { aborted } from "node:util";
import type { Peer } from "../../actors/app/peer-handle.ts";
import { Supervisor } from "../../actors/app/supervisor.ts";
import { hashSeed, seededRandom } from "../../base/random.ts";
import { clearInterval, setInterval } from "../../timers.ts";
import type { Page } from "../../tools/page/open-page.ts";
import { describe, problemIn } from "./events.ts";
import { Figures } from "./figures.ts";
import { play, type Step } from "./script.ts";
import { finalPeers, untilAllAreEqual, valuesOf } from "./settle.ts";
import type { Evidence } from "./verdict.ts";
import type { View } from "./view.ts";
import { type Client, startClient, startSingle } from "./workload.ts";

/** The options of one run of the demo. */
export interface RunOptions {
  readonly directory: string;
  /** How long the faults last. The run takes longer, since the peers then need time to catch up. */
  readonly seconds: number;
  readonly seed: number;
  readonly clients: number;
  readonly view: View;
  /**
   * If set, the cluster's page is served, and the faults start only once it is opened. They end at the user's first
   * action there. After the faults the clients keep running until this promise resolves, so that the user can inject more. Default: no page.
   */
  readonly viewing?: (() => Promise<void>) | undefined;
  /** With `viewing`: slow motion, without the clients and the script. The user sends single commands. Default false. */
  readonly isSlow?: boolean | undefined;
  /** Whether the directory is removed afterwards, so that the page may destroy disks. Default false. */
  readonly isTemporary?: boolean | undefined;
  /** Ends the faults early. The cluster is still healed, and the run has a result. */
  readonly enough?: AbortSignal | undefined;
  /** Aborts the run. `run` then rejects and leaves nothing running. */
  readonly signal: AbortSignal;
}

/** The result of a run. The logs are not part of it: they are on disk. */
export interface DemoResult {
  readonly evidence: Omit<Evidence, "logs">;
  readonly figures: Figures;
  /** How long the clients sent commands, in seconds. */
  readonly seconds: number;
  /** Events that no injected fault explains. */
  readonly problems: readonly string[];
}

const PEERS = 5;
/** Slow motion: the cluster's options, and how long each message takes, in milliseconds. */
const SLOW = { heartbeatMs: 2_500, electionMs: [5_000, 10_000], quiesce: false, trace: true } as const;
const SLOW_DELAY_MS = 900;
const SHOW_EVERY_MS = 100;
const SHOWS_A_SECOND = 1000 / SHOW_EVERY_MS;

/**
 * Runs clients against a new cluster while the script injects faults, waits until all peers have converged, and stops
 * the cluster.
 */
export async function run(options: RunOptions): Promise<DemoResult> {
  const { directory, seconds, seed, clients: count, view, viewing, isSlow = false, isTemporary = false } = options;
  const begin = performance.now();
  const now = () => (performance.now() - begin) / 1000;
  const say = (text: string) => view.say(now(), text);
  const ended = new AbortController();
  const signal = AbortSignal.any([options.signal, ended.signal]);
  const faultsEnd = AbortSignal.any([signal, options.enough ?? signal]);
  const figures = new Figures(PEERS);
  const problems: string[] = [];
  let step = "";

  say(`${PEERS} peers, each a thread with its own store in ${directory}`);
  // There is no limit on how often the user may kill peers from the page.
  const restart = viewing === undefined ? undefined : { intensity: Number.POSITIVE_INFINITY };
  const cluster = { peers: PEERS, directory, seed, restart, repair: true, routing: "supervisor" } as const;
  const supervisor = await Supervisor.start(isSlow ? { ...cluster, ...SLOW } : cluster);
  let page: Page | undefined;
  const repairing = new Set<string>();
  const follow = async () => {
    for await (const event of supervisor.events()) {
      figures.onEvent(event);
      const text = describe(event);
      if (text !== undefined) say(text);
      if (event.type === "repair") repairing[event.stage === "started" ? "add" : "delete"](event.peer);
      const problem = problemIn(event);
      if (problem !== undefined && !page?.destroyed.has(event.peer)) problems.push(problem);
    }
  };
  const following = follow();

  const lastCounts: number[] = [];
  const show = async () => {
    const peers = await Promise.all(supervisor.peers.map((peer) => peer.status()));
    lastCounts.push(figures.acked);
    if (lastCounts.length > SHOWS_A_SECOND + 1) lastCounts.shift();
    const { acked, unknown, elections } = figures;
    const perSecond = acked - (lastCounts[0] ?? 0);
    view.show({ seconds: now(), step, peers, acked, unknown, perSecond, elections });
  };
  const ticker = setInterval(show, SHOW_EVERY_MS);

  try {
    const workEnd = new AbortController();
    const workSignal = AbortSignal.any([signal, workEnd.signal]);
    const name = `${Date.now().toString(36)}-`;
    const clients: Client[] = [];
    const sendCommand = () => {
      workSignal.throwIfAborted();
      const single = startSingle(supervisor, `${name}${clients.length + 1}`, figures);
      clients.push(single);
      return single.done;
    };
    // The first election is not slowed down, so that there is a cluster to look at.
    if (isSlow) await supervisor.leader({ signal });
    const pageOptions = { delayMs: isSlow ? SLOW_DELAY_MS : 0, sendCommand, destroyDisks: isTemporary };
    if (viewing !== undefined) {
      const { openPage } = await import("../../tools/page/open-page.ts");
      page = await openPage(supervisor, pageOptions);
    }
    for (let at = 0; !isSlow && at < count; at++) {
      clients.push(startClient(supervisor, `${name}${at + 1}`, figures, workSignal));
    }
    const work = Promise.all(clients.map(({ done }) => done));
    const workBegin = performance.now();

    const random = seededRandom(hashSeed(seed, "demo"));
    const onStep = ({ title }: Pick<Step, "title">) => {
      step = title;
      say(`--- ${title}`);
    };
    const playUntil = (end: AbortSignal) => play({ supervisor, random, signal: end, say }, seconds * 1000, onStep);
    const playOn = async ({ opened }: Page, touched: AbortSignal) => {
      const end = AbortSignal.any([faultsEnd, touched]);
      onStep({ title: "the faults begin when you open the page, and end when you inject one" });
      await Promise.race([opened, aborted(end, ended)]);
      try {
        await playUntil(end);
      } catch (error) {
        if (!touched.aborted) throw error;
        await supervisor.faults.heal();
        say("the script has stopped, and the network is healed");
      }
    };
    const act = async () => {
      const shown = page;
      if (shown === undefined) return playUntil(faultsEnd);
      view.announce(`The cluster is at ${shown.url}`);
      if (!isSlow) await shown.runScript((touched) => playOn(shown, touched));
      if (viewing === undefined || faultsEnd.aborted) return;
      onStep({ title: "now break it yourself, on the page; Ctrl-C stops and checks everything" });
      await Promise.race([viewing(), aborted(signal, ended)]);
    };
    const playing = act().catch((error: unknown) => {
      if (!faultsEnd.aborted) throw error;
    });
    // A client finishes before the script only if it fails.
    await Promise.race([playing, work.then(() => playing)]);
    signal.throwIfAborted();
    workEnd.abort();
    await Promise.race([work, aborted(signal, ended)]);
    const workSeconds = (performance.now() - workBegin) / 1000;

    onStep({ title: "all faults are over" });
    await supervisor.faults.heal();
    if (page !== undefined) await undoFaultsOf(page, supervisor);
    await Promise.race([Promise.all(clients.map(({ done }) => done)), aborted(signal, ended)]);
    await untilAllAreEqual(supervisor, () => repairing.size > 0, signal);
    const histories = clients.map(({ history }) => history);
    const values = await valuesOf(supervisor, histories, signal);
    const peers = await finalPeers(supervisor);
    say("all peers have applied the same entries");
    await show();
    return { evidence: { histories, values, peers }, figures, seconds: workSeconds, problems };
  } finally {
    clearInterval(ticker);
    ended.abort();
    await supervisor.stop();
    await following;
    view.end();
  }
}

/** Disables the page's controls, and resumes or starts the peers that the user paused or stopped there. */
async function undoFaultsOf(page: Page, supervisor: Supervisor): Promise<void> {
  const revive = async (peer: Peer) => {
    const { state } = await peer.status();
    if (state === "paused") await peer.resume();
    else if (state !== "up" && !page.destroyed.has(peer.id)) await peer.start();
  };
  // A peer may be removed meanwhile. One that stays down fails the demo later.
  const undo = () => Promise.all([supervisor.faults.heal(), Promise.allSettled(supervisor.peers.map(revive))]);
  // A change in progress may need the peers, and a fault in progress may outlast the first round.
  await Promise.all([page.lock(), undo()]);
  await undo();
}
