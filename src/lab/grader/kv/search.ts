import { hashSeed, seededRandom } from "../../../base/random.ts";
import { MAX_LOG_BYTES } from "../../scenarios/kv-generic.ts";
import { MAX_MS_PER_COMMAND, MAX_SNAPSHOT_BYTES, tooLarge, tooSlow } from "../../scenarios/kv-scenarios.ts";
import { Failure } from "../failure.ts";
import { Sandbox, type Test } from "../sandbox.ts";
import type { Play, Trial } from "../trial.ts";
import { HOP_MS, type Trip } from "./clerks.ts";
import { Model } from "./model.ts";
import { Noise } from "./noise.ts";
import { failureOf, type Input } from "./operation.ts";
import { drawPlan, type Plan, type Step, shrinkPlan } from "./plan.ts";
import { RULES } from "./rules.ts";
import type { ServiceClasses } from "./servers.ts";
import { ServiceRun } from "./service-run.ts";

/** A random search for a run in which a service fails on a model of Raft. */
export interface ServiceSearch extends Pick<Test, "name" | "title" | "part" | "peers"> {
  /** A count instead of a time, so that a grade does not depend on the machine. */
  readonly runs: number;
}

/** Shrinking ends after this many runs, or events in all of them. */
const SHRINKING = { runs: 500, events: 500_000 };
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

/**
 * Runs a search. As in lab 3, its runs share a load of the solution, but a failure counts only if it recurs on a fresh one.
 * @returns its first failure, shrunk, or else its last run with the totals of all.
 */
export async function runServiceSearch(search: ServiceSearch, seed: number, play: Play): Promise<Trial> {
  const totals = { rpcs: 0, bytes: 0, commands: 0, seconds: 0 };
  let sharesLoad = true;
  for (let attempt = 0; ; attempt++) {
    const runWith = async (plan: Plan, reusesLoad: boolean): Promise<SearchRun> => {
      let player: Player | undefined;
      const test = { ...search, peers: plan.peers, maxMs: Number.POSITIVE_INFINITY, run: async () => player?.run() };
      const sandbox = new Sandbox(test, seed, attempt);
      const failure = await play(sandbox, reusesLoad, ({ service }) => {
        player = new Player(sandbox, service as ServiceClasses, plan);
        return player.model.Raft;
      });
      const { service } = player as Player;
      return { sandbox, plan, service, failure: await service.judge(failure) };
    };
    const plan = drawPlan(seededRandom(hashSeed(seed, search.name, "plan", attempt)), attempt, search.part === "4B");
    let run = await runWith(plan, sharesLoad);
    if (sharesLoad && run.failure?.isEndless === false) {
      sharesLoad = false;
      run = await runWith(plan, sharesLoad);
    }
    if (run.failure !== undefined) return explained(await shrunk(run, runWith), attempt);
    const { clerks } = run.service;
    totals.rpcs += clerks.totals.rpcs;
    totals.bytes += clerks.totals.bytes;
    totals.commands += clerks.history.length;
    totals.seconds += run.sandbox.now / 1_000;
    if (attempt === search.runs - 1) return { sandbox: run.sandbox, failure: undefined, totals };
  }
}

/** The simplest run that is found to break the same rule. An endless loop ends the shrinking, and is the result. */
async function shrunk(failed: SearchRun, runWith: (plan: Plan, reusesLoad: boolean) => Promise<SearchRun>) {
  let best = failed;
  let [runs, events] = [0, 0];
  await shrinkPlan(failed.plan, async (plan) => {
    if (best.failure?.isEndless || runs++ >= SHRINKING.runs || events >= SHRINKING.events) return false;
    const run = await runWith(plan, true);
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

  constructor(sandbox: Sandbox, classes: ServiceClasses, plan: Plan) {
    this.#sandbox = sandbox;
    this.#plan = plan;
    this.#noise = new Noise(plan.gapMs, plan.loss);
    this.#peers = Array.from({ length: plan.peers }, (_, peer) => peer);
    this.model = new Model(sandbox, this.#noise);
    this.service = new ServiceRun(sandbox, classes, this.model, plan.maxRaftState, (_, server) => this.#route(server));
  }

  async run(): Promise<void> {
    const { steps, down, steady } = this.#plan;
    const sandbox = this.#sandbox;
    this.service.calmSince = Number.POSITIVE_INFINITY;
    this.#heal();
    this.#beat();
    for (const step of steps) {
      this.#noise.seed(step.noise);
      this.#take(step);
      await sandbox.sleep(step.pauseMs);
    }
    this.#noise.seed(0);
    this.#isCalm = true;
    this.service.calmSince = sandbox.now;
    this.#heal();
    if (down !== undefined) this.#crash(down);
    await Promise.all([...this.#queues.values()].map(({ done }) => done));
    this.#heal();
    if (steady !== undefined) await this.#runSteadily(steady);
    await this.#audit();
  }

  #route(server: number): Trip {
    const isAvoided = this.model.isDeposed(server) && this.#noise.chance(this.#plan.avoidance ?? 0);
    return isAvoided ? { requestMs: undefined, replyMs: 0, failureMs: HOP_MS } : this.#noise.trip();
  }

  #beat(): void {
    this.model.heartbeat();
    if (this.#isCalm) this.model.ensureLeader();
    this.#sandbox.after(this.#isCalm ? HEARTBEAT_MS : Math.min(HEARTBEAT_MS, this.#plan.gapMs), () => this.#beat());
  }

  #take(step: Step): void {
    const { model } = this;
    const { servers } = this.service;
    if (step.kind === "operation") this.#enqueue(step.clerk, step.input);
    else if (step.kind === "heal") this.#heal();
    else if (step.kind === "elect") model.elect(step.peer === "follower" ? model.bestFollower : step.peer, step.among);
    else if (step.kind === "restartAll") {
      for (const peer of this.#peers) servers.start(peer);
      model.ensureLeader();
    } else {
      const peer = step.peer === "leader" ? model.leader : step.peer;
      if (peer === undefined) return;
      if (step.kind === "campaign") model.campaign(peer);
      else if (step.kind === "stall") model.toggleStall(peer);
      else if (step.kind === "comeback") model.comeback(model.leader ?? peer);
      else if (step.kind === "isolate") model.isolate(peer);
      else if (step.kind === "crash" && servers.isUp(peer)) this.#crash(peer);
      else servers.start(peer);
    }
  }

  #enqueue(clerk: number, input: Input): void {
    const queue = this.#queues.get(clerk) ?? { length: 0, done: Promise.resolve() };
    this.#queues.set(clerk, queue);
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

  #heal(): void {
    const { servers } = this.service;
    for (const peer of this.#peers) if (!servers.isUp(peer)) servers.start(peer);
    this.model.heal();
    this.model.ensureLeader();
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
