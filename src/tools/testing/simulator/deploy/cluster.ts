import type { RaftError } from "../../../../base/errors/errors.ts";
import type { Obstacle } from "../../../../cluster/deploy/obstacle.ts";
import { startRelease } from "../../../../cluster/deploy/start-release.ts";
import type { Entry } from "../../../../machine/clock/command-clock.ts";
import type { CallCounts } from "../call-counts.ts";
import type { LoggedCommand } from "../checks/replay.ts";
import { stopCleanly } from "../clean-stop.ts";
import type { Plan } from "../plan.ts";
import { awaitCommit, awaitEqualLogs } from "../recovery.ts";
import type { Release } from "../release.ts";
import { checkWorkload, machineScenario, type Scenario, type ScenarioOptions } from "../scenario.ts";
import { BEGIN_MS } from "../sim-clock.ts";
import type { SoloStep } from "../solo/steps.ts";
import { customSteps, type NextStep } from "../workload.ts";
import type { World } from "../world.ts";
import { asRefusal, refusedAfterStop } from "./admission.ts";
import { checkDeploy, type SimulatedRelease } from "./check.ts";
import { runOldMachine } from "./old-run.ts";
import { noDeploys, type PlannedDeploy, type PlannedKill } from "./plan.ts";
import { stepOfCommand } from "./steps.ts";

/** Ends a start whose process is killed. */
const KILLED = Symbol("killed");

/** A cluster that begins with an old machine and its workload, and deploys a new one while the faults go on. */
export class DeployScenario implements Scenario {
  readonly world: World;
  readonly deploys = noDeploys();
  commandsBeforeDeploy: CallCounts | undefined;
  warnings: readonly string[] = [];
  readonly #old: SimulatedRelease;
  readonly #next: SimulatedRelease;
  readonly #options: ScenarioOptions;
  readonly #oldScenario: Scenario;
  readonly #nextSteps: NextStep;
  /** While the new machine is `starting`, its first entry is not applied yet, and there are no clients. */
  #phase: "old" | "starting" | "new" = "old";
  /** The old machine's commands. Some are committed only while the new one is starting. */
  readonly #oldCommands: readonly LoggedCommand[];
  /** The new machine's first entry, or a guess at it until it is committed. */
  #mark: Entry | undefined;

  constructor(plan: Plan, old: SimulatedRelease, next: SimulatedRelease, options: ScenarioOptions) {
    this.#old = old;
    this.#next = next;
    this.#options = options;
    this.#oldScenario = machineScenario(plan, old, options);
    this.world = this.#oldScenario.world;
    this.#oldCommands = this.world.checker.commands;
    this.#nextSteps = customSteps(next.workload, () => this.world.queue.now, options.evidence);
  }

  get counts(): Scenario["counts"] {
    return this.world.clients.counts;
  }

  steps(): SoloStep[] {
    const before = this.#oldCommands.map(stepOfCommand);
    if (this.#mark === undefined) return before;
    const { index, time } = this.#mark;
    const { commands } = this.world.checker;
    const after = commands === this.#oldCommands ? [] : commands.map(stepOfCommand);
    return [...before, { kind: "deploy", index, time, atMs: time - BEGIN_MS }, ...after];
  }

  /** The call in which the deploy falls due lasts longer by the time that it takes, which the new machine would lose. */
  readonly run = async (planned: number, isDone?: () => boolean): Promise<void> => {
    const until = planned + (await this.#deployBy(planned));
    if (this.#phase === "starting") {
      await this.#oldScenario.run(until, () => this.world.isMigrated || isDone?.() === true);
      if (this.world.isMigrated) this.#startClients();
      if (isDone?.()) return;
    }
    await this.#oldScenario.run(until, isDone);
  };

  async check(): Promise<void> {
    if (this.#phase === "old") await this.#oldScenario.check();
    else checkWorkload(this.world, this.#next.workload, this.#nextSteps);
  }

  /** Runs the old machine up to the deploy, and deploys if that is before `until`. @returns by how much it has overrun its plan. */
  async #deployBy(until: number): Promise<number> {
    const { queue, plan } = this.world;
    if (plan.deploy === undefined || queue.now >= plan.forMs || this.#phase !== "old") return 0;
    await this.#oldScenario.run(Math.min(plan.deploy.atMs, until));
    // Without a command, some peers might have a snapshot of the old initial state, and others begin with the new one.
    const hasCommand = () => this.#oldCommands.length > 0;
    if (!hasCommand()) await this.#oldScenario.run(until, hasCommand);
    if (queue.now >= until) return 0;
    await this.#deploy(plan.deploy);
    return queue.now - plan.deploy.atMs;
  }

  async #deploy({ kill, laterKills }: PlannedDeploy): Promise<void> {
    this.world.clients.suspend();
    this.commandsBeforeDeploy = this.counts.commands;
    await this.#stop(kill);
    if ((await this.#startRelease(laterKills)) !== undefined) {
      this.deploys.refused++;
      const refusal = await this.#retry();
      if (refusal !== undefined) throw refusedAfterStop(refusal);
    }
    this.deploys.started++;
    this.#phase = "starting";
  }

  /** Does what a refusal advises. An operator would wait until the cluster is healthy, so the faults pause. */
  async #retry(): Promise<RaftError | undefined> {
    const { world } = this;
    world.note("the deploy is refused, and the old machine starts again");
    this.#mark = undefined;
    const sound = world.failDamaged();
    world.deploy(this.#releaseOf(this.#old));
    const resumeFaults = world.pauseFaults(sound);
    await awaitCommit(this.#oldScenario, sound);
    await awaitEqualLogs(this.#oldScenario, sound);
    await this.#stop(false);
    resumeFaults();
    return this.#startRelease([]);
  }

  async #stop(kill: boolean): Promise<void> {
    const { world } = this;
    world.note(kill ? "all peers are killed for the deploy" : "all peers stop for the deploy");
    if (kill) world.stopPeers();
    else await stopCleanly(world);
    this.#checkOldModel();
  }

  #checkOldModel(): void {
    const { model } = this.#old.workload;
    if (model !== undefined) this.world.checker.checkModel(model);
  }

  /** Starts the new machine as production does, and again after each kill. @returns the error if it is refused. */
  async #startRelease([kill, ...laterKills]: readonly PlannedKill[]): Promise<RaftError | undefined> {
    const { world } = this;
    try {
      await startRelease({
        startUnlessDeferred: async () => {
          const previous = world.previousOf(this.#releaseOf(this.#next));
          if (previous === undefined) this.#startNext(undefined);
          return previous;
        },
        runPrevious: async (previous) => {
          const { isKilled, obstacle } = await runOldMachine(world, previous, kill);
          this.#checkOldModel();
          if (isKilled) throw KILLED;
          if (obstacle === undefined) this.deploys.replayedByOld = 1;
          return obstacle;
        },
        start: async (obstacle) => this.#startNext(obstacle),
        warn: ({ message }) => world.note(message),
      });
      return undefined;
    } catch (error) {
      return error === KILLED ? this.#startRelease(laterKills) : asRefusal(error);
    }
  }

  /** @throws RaftError `ERR_MACHINE_MODULE` if the start is refused. */
  #startNext(obstacle: Obstacle | undefined): void {
    const { world } = this;
    const lastTime = this.#oldCommands.at(-1)?.context.time ?? 0;
    const time = Math.max(lastTime, Math.floor(BEGIN_MS + world.queue.now));
    // The peers restore before the first entry is committed, and could not explain a failure as well.
    this.#check({ index: world.checker.commits.lastIndex + 1, time }, false);
    const onTakeover = (mark: Entry) => this.#check(mark, true);
    world.deploy({ ...this.#releaseOf(this.#next), onTakeover, obstacle });
    world.note("the new machine starts");
  }

  #check(mark: Entry, checksRestores: boolean): void {
    this.#mark = mark;
    const { compareResults } = this.#options;
    const deploy = { old: this.#old, next: this.#next, commands: this.#oldCommands, mark, compareResults };
    const { warnings, afterRestore } = checkDeploy(deploy, checksRestores);
    this.warnings = warnings;
    if (afterRestore !== undefined) this.deploys.replayedByNew = 1;
  }

  #releaseOf({ createMachine, workload }: SimulatedRelease): Release {
    return { createMachine, workload, samplesLargeStates: true, compareResults: this.#options.compareResults };
  }

  #startClients(): void {
    this.#phase = "new";
    this.world.clients.resume(this.#nextSteps);
  }
}
