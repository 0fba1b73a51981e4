import { crc32 } from "../../../../base/bytes/crc32.ts";
import { unlessThrown } from "../../../../base/errors/thrown.ts";
import { type Applied, answerQuery, applyCommand } from "../../../../machine/apply.ts";
import { decode, encode } from "../../../../machine/codec/codec.ts";
import { type CallCounts, countCall, emptyResult, noCalls } from "../call-counts.ts";
import type { Origin } from "../checks/origin.ts";
import { decodeOutcome, outcomeFrom } from "../checks/outcome.ts";
import { States } from "../checks/states.ts";
import { Violation } from "../checks/violation.ts";
import { checkInvariant } from "../checks/workload-check.ts";
import { checkDeploy, type SimulatedDeploy, type SimulatedRelease } from "../deploy/check.ts";
import { originOf } from "../deploy/handover.ts";
import { noDeploys } from "../deploy/plan.ts";
import { blameOldMachine, drawDeployStep } from "../deploy/steps.ts";
import { Draw } from "../draw.ts";
import type { Evidence } from "../evidence.ts";
import { Pulse } from "../pulse.ts";
import type { RunResult } from "../run.ts";
import { TraceHash } from "../trace-hash.ts";
import { warningsOfRun } from "../warnings.ts";
import type { CompletedCommand } from "../workload.ts";
import { atTime } from "../workload-clock.ts";
import { Budget } from "./budget.ts";
import { SoloClock } from "./clock.ts";
import { Instances } from "./instances.ts";
import { drawSteps, type SoloStep, stepsUpTo } from "./steps.ts";

/** The checks at the end restore dozens of snapshots, so only runs up to this length have them. */
const MAX_FINISHED = 30;

/** Names a solo run, or a part of one. */
export interface SoloPlan {
  readonly seed: number;
  /** The number of commands that the whole run draws. */
  readonly length: number;
  /** See `SimulateOptions`. It sets the run's budget. */
  readonly forMs: number;
  /** See `Reduction`. Default: all steps. */
  readonly keep?: readonly number[] | undefined;
  /** See `Reduction`. */
  readonly times?: Readonly<Record<number, number>> | undefined;
  /** The time at which the run begins, in milliseconds since 1970. Default: the seed decides. */
  readonly date?: number | undefined;
  readonly compareResults?: boolean | undefined;
  /** Gets the results and answers. */
  readonly evidence?: Evidence;
  /** Whether to list the invariant's queries as steps, or to call it only after the last command. Default: neither. */
  readonly invariant?: "listed" | "last" | undefined;
}

/** The part of a run that one machine plays: all of it, or that before or after the deploy. */
interface Phase extends SimulatedRelease {
  readonly states: States;
  readonly budget: Budget;
  readonly earlier: CompletedCommand[];
  readonly counts: ReturnType<typeof noCalls>;
}

/** One solo run: draws its commands and queries from the workload, makes them, and checks their outcomes. */
export class SoloRun {
  readonly #simulated: SimulatedRelease | SimulatedDeploy;
  readonly #plan: SoloPlan;
  readonly #all: readonly SoloStep[];
  readonly #clock: SoloClock;
  readonly #steps: SoloStep[] = [];
  readonly #hash = new TraceHash();
  readonly #deploys = noDeploys();
  #commandsBeforeDeploy: CallCounts | undefined;
  /** The warnings of the old machine and of its deploy, once it is replaced. */
  #oldWarnings: readonly string[] = [];
  #phase: Phase;
  /** The first violation. It may be thrown within `apply`, where it counts as the command's result. */
  #reported: unknown;

  constructor(simulated: SimulatedRelease | SimulatedDeploy, plan: SoloPlan) {
    const { seed, length, date } = plan;
    this.#simulated = simulated;
    this.#plan = plan;
    this.#all = drawSteps(seed, length);
    this.#clock = new SoloClock(seed, length, this.#all.at(-1)?.atMs ?? 0, date);
    this.#phase = this.#phaseOf("old" in simulated ? simulated.old : simulated);
  }

  /** @throws what the workload throws, and RaftError `ERR_INVALID_COMMAND` if it draws what cannot be encoded. */
  play(): { result: RunResult; steps: SoloStep[] } {
    let steps = this.#steps;
    let failed: Violation | undefined;
    try {
      this.#playPhases();
    } catch (thrown) {
      const error = this.#reported ?? thrown;
      if (!(error instanceof Violation)) throw error;
      failed = error;
      if (error.rejected !== undefined) steps = stepsUpTo(steps, error.rejected);
    }
    const own = steps.filter(({ byInvariant }) => !byInvariant);
    const atMs = own.at(-1)?.atMs ?? 0;
    const deploys = "old" in this.#simulated;
    const warnings = warningsOfRun(this.#simulated, [...this.#oldWarnings, ...this.#phase.states.warnings]);
    const messageOf = ({ message }: Violation) => (deploys ? blameOldMachine(message, steps) : message);
    const result = {
      ...emptyResult(this.#plan.seed),
      hash: this.#hash.hex,
      seconds: atMs / 1_000,
      turns: own.length,
      completed: own.filter((step) => "input" in step).length,
      violation: failed && { check: failed.check, message: messageOf(failed), atMs },
      ...this.#phase.counts,
      ...(deploys && { deploys: this.#deploys }),
      ...(this.#commandsBeforeDeploy && { commandsBeforeDeploy: this.#commandsBeforeDeploy }),
      ...(warnings.length > 0 && { warnings }),
    };
    return { result, steps };
  }

  #playPhases(): void {
    const simulated = this.#simulated;
    const planned = this.#plan.keep?.flatMap((at) => this.#all[at] ?? []) ?? this.#all;
    if (!("old" in simulated)) {
      this.#playFromStart(planned);
      return;
    }
    const deploy = drawDeployStep(this.#plan.seed, this.#all);
    this.#playFromStart(planned.filter(({ index }) => index < deploy.index));
    const instances = this.#deploy(simulated, this.#begin(deploy));
    this.#takeSteps(
      planned.filter(({ index }) => index > deploy.index),
      instances,
    );
  }

  /** Plays a machine from its initial state, which is where a model begins too. */
  #playFromStart(planned: readonly SoloStep[]): void {
    const { createMachine, states, workload } = this.#phase;
    this.#takeSteps(planned, new Instances(createMachine, states, () => this.#clock.now));
    if (workload.model !== undefined) states.checkModel(workload.model);
  }

  /**
   * Plays both kinds of deploy at once. The full replay takes over after a clean stop. The replica does after a
   * restore, unless that start is refused.
   */
  #deploy(simulated: SimulatedDeploy, { index, atMs }: SoloStep): Instances {
    Pulse.current.step(atMs);
    const { commands, warnings } = this.#phase.states;
    this.#commandsBeforeDeploy = this.#phase.counts.commands;
    const mark = { index, time: this.#clock.now };
    const { compareResults, length } = this.#plan;
    const handovers = checkDeploy({ ...simulated, commands, mark, compareResults }, length <= MAX_FINISHED);
    const { afterStop, afterRestore = afterStop } = handovers;
    if (handovers.afterRestore !== undefined) this.#deploys.replayedByNew++;
    this.#deploys.started++;
    this.#oldWarnings = [...warnings, ...handovers.warnings];
    const origins = { fullReplay: originOf(afterStop), replica: originOf(afterRestore) };
    this.#phase = this.#phaseOf(simulated.next, origins.fullReplay);
    return new Instances(simulated.next.createMachine, this.#phase.states, () => this.#clock.now, origins);
  }

  #phaseOf({ createMachine, workload }: SimulatedRelease, origin?: Origin): Phase {
    const { length, forMs, compareResults, invariant } = this.#plan;
    const machines = { createMachine, compareResults, samplesLargeStates: true };
    const report = (found: unknown) => {
      this.#reported ??= found;
    };
    const states = new States(invariant === "last" ? machines : { ...machines, workload }, report, origin);
    return { createMachine, workload, states, budget: new Budget(length, forMs), earlier: [], counts: noCalls() };
  }

  #takeSteps(all: readonly SoloStep[], instances: Instances): void {
    const lastCommand = all.findLast(({ kind }) => kind === "command");
    for (const planned of all) {
      if (this.#phase.budget.isSpent) break;
      const isAfresh = planned.kind === "restore over an earlier state" && !instances.restoresInPlace;
      const step = this.#begin(isAfresh ? { ...planned, kind: "restore" } : planned);
      if (step.kind === "command" || step.kind === "query") this.#call(step, step.kind, instances);
      else this.#restore(step, instances);
      if (this.#reported !== undefined) throw this.#reported;
      const isChecked = this.#plan.invariant === "last" ? planned === lastCommand : step.kind === "command";
      if (isChecked) this.#checkInvariant(step, instances);
    }
    const { lastIndex } = instances.fullReplay.watched;
    // Otherwise a shrunk run would need a further step, only to have the states compared.
    instances.compare((this.#steps.at(-1)?.index ?? 0) + 1);
    if (this.#plan.length <= MAX_FINISHED) this.#phase.states.finish(lastIndex);
  }

  /** Advances the clock to a step, and lists it. */
  #begin({ kind, index, atMs }: SoloStep): SoloStep {
    const given = this.#plan.times?.[index - 1];
    if (given === undefined) this.#clock.advance(atMs);
    else this.#clock.advanceTo(given);
    const time = this.#clock.now;
    const step = { kind, index, atMs: time - this.#clock.beginsAt, time };
    this.#steps.push(step);
    return step;
  }

  #restore({ kind, index, atMs }: SoloStep, instances: Instances): void {
    Pulse.current.step(atMs);
    if (instances.fullReplay.watched.lastIndex === 0) return;
    const bytes = instances.restore(kind === "restore" ? "a new instance" : "an earlier state", index);
    this.#phase.budget.restored(bytes);
  }

  #call(step: SoloStep, kind: "command" | "query", { fullReplay, replica }: Instances): void {
    const { index } = step;
    if (kind === "query" && this.#phase.workload.query === undefined) {
      Pulse.current.step(step.atMs);
      return;
    }
    const drawn = this.#draw(kind, index);
    const encoded = encode(drawn, kind, Number.POSITIVE_INFINITY);
    step.input = decode(encoded);
    // A run that is repeated up to the step in which it hangs ends here, and so has that step's input.
    Pulse.current.step(step.atMs);

    const context = { index, term: 1, time: this.#clock.now, version: fullReplay.watched.version };
    const applied =
      kind === "command"
        ? applyCommand(fullReplay.machine, decode(encoded), { ...context })
        : answerQuery(replica.machine, decode(encoded));
    if (this.#reported !== undefined) return;
    this.#record(step, kind, encoded, applied);
    if (kind === "query") return;

    if ("output" in step) this.#phase.earlier.push(this.#phase.budget.metered({ command: drawn, result: step.output }));
    applyCommand(replica.machine, decode(encoded), { ...context });
  }

  /** Draws an input from a seed of its own, so that it adapts to `earlier` if other steps are left out. */
  #draw(kind: "command" | "query", index: number): unknown {
    const { random } = new Draw(this.#plan.seed, this.#plan.length, index);
    return atTime(this.#clock.now, () =>
      kind === "command"
        ? this.#phase.workload.command(random, index, this.#phase.earlier)
        : this.#phase.workload.query?.(random, this.#phase.earlier),
    );
  }

  #record(step: SoloStep, kind: "command" | "query", encoded: Uint8Array, applied: Applied): void {
    const outcome = outcomeFrom(applied);
    const { result, threw } = decodeOutcome(outcome);
    if (threw === undefined) step.output = result;
    else step.threw = `${threw.name}: ${threw.message}`;
    countCall(kind === "command" ? this.#phase.counts.commands : this.#phase.counts.queries, step.threw);
    if (threw === undefined) this.#plan.evidence?.note(kind, result);
    this.#hash.add(crc32(encoded));
    this.#hash.add(crc32(outcome));
    this.#phase.budget.called(kind, encoded.length + outcome.length);
    this.#clock.note(step.input, result);
  }

  #checkInvariant({ index, atMs }: SoloStep, { replica }: Instances): void {
    const list = (query: unknown) => {
      // The invariant may ask what cannot be sent to another thread.
      const input = unlessThrown(() => structuredClone(query));
      this.#steps.push({ kind: "query", index, atMs, time: this.#clock.now, byInvariant: true, input });
    };
    checkInvariant(this.#phase.workload, replica.watched, this.#plan.invariant === "listed" ? list : undefined);
  }
}
