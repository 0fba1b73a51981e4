import { hashSeed, seededRandom } from "../../../../base/random.ts";
import { MAX_LOG_BYTES } from "../../scenarios/kv-generic.ts";
import { MAX_MS_PER_COMMAND, MAX_SNAPSHOT_BYTES, tooLarge, tooSlow } from "../../scenarios/kv-scenarios.ts";
import { Failure } from "../failure.ts";
import { seconds } from "../rows.ts";
import { Sandbox, type Test } from "../sandbox.ts";
import type { Loaded, Play, Trial } from "../trial.ts";
import { HOP_MS, type Trip } from "./clerks.ts";
import { Model } from "./model.ts";
import { Noise } from "./noise.ts";
import { failureOf, type Input, nameOf } from "./operation.ts";
import { drawPlan, OUTAGES, type Plan, type Step, shrinkPlan } from "./plan.ts";
import { RULES } from "./rules.ts";
import { ServiceRun } from "./service-run.ts";

/** A random search for a run in which a service fails on a model of Raft. */
export interface ServiceSearch extends Pick<Test, "name" | "title" | "part" | "peers"> {
  /** A count instead of a time, so that a grade does not depend on the machine. */
  readonly runs: number;
  /** Whether the long outages follow those runs. Default: false. */
  readonly hasOutages?: boolean;
}

/** Shrinking ends after this many runs, or events in all of them. */
const SHRINKING = { runs: 500, events: 500_000 };
/** In one of this many runs, each server and clerk has a load of its own. A load costs as much as a short run. */
const ISOLATED_EVERY = 25;
/** The length of an outage, as a number of timers, which bounds its cost. It gives each clerk thousands of tries. */
const OUTAGE_STEPS = 50_000;
/** A call takes this long to fail while all servers are down, so that this outage lasts about an hour. */
const UNREACHABLE_MS = 300;
const HEARTBEAT_MS = 100;
const STEADY_OPERATIONS = 300;
/** How many operations a clerk may have before it, including its current one. */
const MAX_QUEUED = 3;
/** The id of the clerk that reads at the end. */
const AUDITOR = 9;

interface SearchRun extends Trial {
  readonly plan: Plan;
  readonly service: ServiceRun;
}

type RunWith = (plan: Plan, sharesLoad: boolean) => Promise<SearchRun>;

/**
 * Runs a search. Most runs share one load of the solution, but a failure counts only if it recurs when each server and
 * clerk has its own. If it does not, the service keeps state in its module, and no further run shares a load.
 * @returns its first failure, shrunk, or else its last random run with the totals of all.
 */
export async function runServiceSearch(search: ServiceSearch, seed: number, play: Play): Promise<Trial> {
  const totals = { rpcs: 0, bytes: 0, commands: 0, seconds: 0 };
  const outages = search.hasOutages ? OUTAGES : [];
  let mayShare = true;
  let shown: Sandbox | undefined;
  for (let attempt = 0; attempt < search.runs + outages.length; attempt++) {
    const runWith: RunWith = async (plan, sharesLoad) => {
      let player: Player | undefined;
      const test = { ...search, peers: plan.peers, maxMs: Number.POSITIVE_INFINITY, run: async () => player?.run() };
      const sandbox = new Sandbox(test, seed, attempt);
      const failure = await play(sandbox, true, (loaded) => {
        player = new Player(sandbox, sharesLoad ? { service: loaded.service } : loaded, plan);
        return player.model.Raft;
      });
      const { service } = player as Player;
      return { sandbox, plan, service, failure: await service.judge(failure) };
    };
    const random = seededRandom(hashSeed(seed, search.name, "plan", attempt));
    const plan = outages[attempt - search.runs] ?? drawPlan(random, attempt, search.part === "4B");
    const sharesLoad: boolean = mayShare && attempt % ISOLATED_EVERY !== 0;
    let run = await runWith(plan, sharesLoad);
    if (mayShare && run.failure?.isEndless === false) {
      const other = await runWith(plan, !sharesLoad);
      mayShare = other.failure?.message === run.failure.message;
      if (sharesLoad) run = other;
    }
    if (run.failure !== undefined) return explained(await shrunk(run, runWith, mayShare), attempt);
    if (plan.outage !== undefined) continue;
    const { clerks } = run.service;
    totals.rpcs += clerks.totals.rpcs;
    totals.bytes += clerks.totals.bytes;
    totals.commands += clerks.history.length;
    totals.seconds += run.sandbox.now / 1_000;
    shown = run.sandbox;
  }
  return { sandbox: shown as Sandbox, failure: undefined, totals };
}

/** The simplest run that is found to break the same rule. An endless loop ends the shrinking, and is the result. */
async function shrunk(failed: SearchRun, runWith: RunWith, sharesLoad: boolean) {
  let best = failed;
  let [runs, events] = [0, 0];
  await shrinkPlan(failed.plan, async (plan) => {
    if (best.failure?.isEndless || runs++ >= SHRINKING.runs || events >= SHRINKING.events) return false;
    const run = await runWith(plan, sharesLoad);
    events += run.sandbox.events.length;
    const rule = best.failure?.rule;
    // Any other failure says more than that no order fits.
    if (run.failure !== undefined && (run.failure.rule === rule || rule === RULES.order || run.failure.isEndless))
      best = run;
    return best === run;
  });
  if (best === failed || best.failure?.isEndless) return best;
  const fresh = await runWith(best.plan, false);
  return fresh.failure === undefined ? failed : fresh;
}

function explained({ sandbox, failure }: SearchRun, attempt: number): Trial {
  const how = `This is run ${attempt + 1} of the search, shortened, on a model that does only what a correct Raft may do.`;
  return { sandbox, failure: failure && new Failure(`${failure.message}\n${how}`, failure) };
}

/** Takes a service through a plan, and then through a calm time, in which every operation must end. */
class Player {
  readonly model: Model;
  readonly service: ServiceRun;
  readonly #sandbox: Sandbox;
  readonly #plan: Plan;
  readonly #noise: Noise;
  readonly #peers: readonly number[];
  /** By clerk: its operations that have not ended. */
  readonly #queues = new Map<number, { length: number; done: Promise<unknown> }>();
  #isCalm = false;

  constructor(sandbox: Sandbox, loaded: Loaded, plan: Plan) {
    this.#sandbox = sandbox;
    this.#plan = plan;
    this.#noise = new Noise(plan.gapMs, plan.loss);
    this.#peers = Array.from({ length: plan.peers }, (_, peer) => peer);
    this.model = new Model(sandbox, this.#noise);
    this.service = new ServiceRun(sandbox, loaded, this.model, plan.maxRaftState, (_, server) => this.#route(server));
  }

  async run(): Promise<void> {
    const { steps, down, steady, outage } = this.#plan;
    const sandbox = this.#sandbox;
    this.service.calmSince = Number.POSITIVE_INFINITY;
    await this.#heal();
    if (outage !== undefined) return this.#endure(outage);
    this.#beat();
    for (const step of steps) {
      this.#noise.seed(step.noise);
      await this.#take(step);
      await sandbox.sleep(step.pauseMs);
    }
    this.#noise.seed(0);
    this.#isCalm = true;
    this.service.calmSince = sandbox.now;
    await this.#heal();
    if (down !== undefined) this.#crash(down);
    await Promise.all([...this.#queues.values()].map(({ done }) => done));
    await this.#heal();
    if (steady !== undefined) await this.#runSteadily(steady);
    await this.#audit();
  }

  #route(server: number): Trip {
    if (this.#plan.outage !== undefined && !this.service.servers.isUp(server))
      return { requestMs: undefined, replyMs: 0, failureMs: UNREACHABLE_MS };
    const isAvoided = this.model.isDeposed(server) && this.#noise.chance(this.#plan.avoidance ?? 0);
    return isAvoided ? { requestMs: undefined, replyMs: 0, failureMs: HOP_MS } : this.#noise.trip();
  }

  #beat(): void {
    this.model.heartbeat();
    if (this.#isCalm) this.model.ensureLeader();
    this.#sandbox.after(this.#isCalm ? HEARTBEAT_MS : Math.min(HEARTBEAT_MS, this.#plan.gapMs), () => this.#beat());
  }

  async #take(step: Step): Promise<void> {
    const { model } = this;
    const { servers } = this.service;
    if (step.kind === "operation") this.#enqueue(step.clerk, step.input);
    else if (step.kind === "heal") await this.#heal();
    else if (step.kind === "elect") model.elect(step.peer === "follower" ? model.bestFollower : step.peer, step.among);
    else if (step.kind === "restartAll") {
      for (const peer of this.#peers) await servers.start(peer);
      model.ensureLeader();
    } else {
      const peer = step.peer === "leader" ? model.leader : step.peer;
      if (peer === undefined) return;
      if (step.kind === "campaign") model.campaign(peer);
      else if (step.kind === "stall") model.toggleStall(peer);
      else if (step.kind === "comeback") model.comeback(model.leader ?? peer);
      else if (step.kind === "isolate") model.isolate(peer);
      else if (step.kind === "crash" && servers.isUp(peer)) this.#crash(peer);
      else await servers.start(peer);
    }
  }

  #enqueue(clerk: number, input: Input): void {
    const queue = this.#queues.getOrInsertComputed(clerk, () => ({ length: 0, done: Promise.resolve() }));
    if (queue.length === MAX_QUEUED) return;
    queue.length++;
    queue.done = queue.done.then(async () => {
      await this.service.clerks.perform(clerk, input);
      queue.length--;
    });
  }

  #crash(peer: number): void {
    this.service.servers.crash(peer);
    this.model.crashed(peer);
  }

  async #heal(): Promise<void> {
    const { servers } = this.service;
    for (const peer of this.#peers) if (!servers.isUp(peer)) await servers.start(peer);
    this.model.heal();
    this.model.ensureLeader();
  }

  /** The run ends with the outage, since a clerk that backs off may rightly sleep for as long again. */
  async #endure(outage: NonNullable<Plan["outage"]>): Promise<void> {
    const sandbox = this.#sandbox;
    const { clerks } = this.service;
    for (const peer of this.#peers) {
      if (outage === "all servers were down") this.#crash(peer);
      else if (outage === "no server was the leader") this.model.campaign(peer);
      else this.model.isolate(peer);
    }
    this.#enqueue(1, { op: "append", key: "a", value: "x1;" });
    this.#enqueue(2, { op: "put", key: "b", value: "x2;" });
    // The get comes later, since one that gives up may fail for its result, which says less.
    sandbox.after(2_000, () => this.#enqueue(3, { op: "get", key: "c" }));
    while (sandbox.steps < OUTAGE_STEPS) {
      await sandbox.sleep(1_000);
      const quit = clerks.history.find(({ ended, clerk }) => ended !== undefined || clerks.isIdle(clerk));
      if (quit === undefined) continue;
      const { ended, began, calls } = quit;
      const did = ended === undefined ? "stopped trying" : `returned after ${seconds(ended.at - began.at)} seconds`;
      const headline = `${nameOf(quit)} ${did}, with ${calls} calls made, while ${outage} and nothing could be committed.`;
      throw failureOf(RULES.retry, [headline, "Does the clerk give up, or take a refusal for success?"], [quit]);
    }
  }

  async #runSteadily(steady: Plan["steady"]): Promise<void> {
    const { clerks, servers } = this.service;
    // A clerk that forgets the leader takes longest to find the last peer.
    this.model.elect(this.#peers.length - 1, "all");
    await clerks.perform(AUDITOR, { op: "put", key: "a", value: "x;" });
    const began = this.#sandbox.now;
    for (let done = 1; done <= STEADY_OPERATIONS; done++) {
      const isPut = steady === "mixed" && done % 2 === 1;
      await clerks.perform(AUDITOR, isPut ? { op: "put", key: "a", value: `x${done};` } : { op: "get", key: "a" });
      const ms = this.#sandbox.now - began;
      if (ms > STEADY_OPERATIONS * MAX_MS_PER_COMMAND)
        throw failureOf(RULES.speed, [tooSlow(ms / done)], clerks.history.slice(-2));
    }
    const large = servers.snapshots.findLast(({ data }) => data.length > MAX_SNAPSHOT_BYTES);
    if (large !== undefined) throw failureOf(RULES.smallSnapshot, [tooLarge(large.data.length)], [], large.peer);
  }

  /** Checks the sizes, and then reads from each server as the leader, which shows one whose state has gone astray. */
  async #audit(): Promise<void> {
    const { model, service } = this;
    const keys = new Set(service.clerks.history.map(({ key }) => key));
    const read = async () => {
      for (const key of keys) await service.clerks.perform(AUDITOR, { op: "get", key });
    };
    if (this.#plan.maxRaftState !== undefined) await service.expectShortLogs(MAX_LOG_BYTES, read);
    await read();
    const first = model.leader;
    for (const peer of this.#peers) {
      if (peer === first) continue;
      model.heartbeat();
      model.elect(peer, "all");
      await read();
    }
  }
}
