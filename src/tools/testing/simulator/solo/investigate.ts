import { isEqual } from "../../../../base/is-equal.ts";
import { removeChunks } from "../../remove-chunks.ts";
import { lastSteps } from "../deploy/steps.ts";
import { flagsOf, type InvestigateOptions, type SimulationFailure } from "../investigate.ts";
import type { RunResult } from "../run.ts";
import type { createRunner } from "../runner.ts";
import type { Reduction } from "../shrink.ts";
import { BEGIN_MS } from "../sim-clock.ts";
import type { Run, Setup } from "../worker.ts";
import { cutCoarsely } from "./coarse-cuts.ts";
import { describeStep } from "./describe-step.ts";
import { drawSteps, type SoloStep } from "./steps.ts";

/**
 * How many steps the coarse cuts of a run may take together, and the finer attempts after them. Starting a run or a new
 * thread counts as steps too.
 */
const MAX_STEPS = 40_000;
const STEPS_PER_RUN = 20;
const STEPS_PER_THREAD = 2_000;
/** A failure with more steps is first cut coarsely. */
const LONG_FAILURE = 64;
/** How many steps a trace has by default. */
const TRACE_LINES = 60;

const NOT_REPEATABLE =
  "These steps have failed, but the run differs when it is played again. Either the workload keeps a state of its " +
  "own or draws its own random numbers, or the machine is not deterministic.";

/** A result, with the very steps that have led to it. */
interface Played {
  readonly result: RunResult;
  readonly steps: readonly SoloStep[];
}

/** Plays a part of one solo run. */
type Play = (part: Pick<Reduction, "keep" | "times">, how?: Pick<Run, "invariant" | "soloDate">) => Promise<Played>;

/** Shrinks a failed solo run, and checks that its steps fail when they are played again. @param solo its length. */
export async function investigateSolo(
  seed: number,
  solo: number,
  setup: Setup,
  { shrink, reduction: given, earlierResult, earlierSteps, traceLines = TRACE_LINES }: InvestigateOptions,
  { run }: ReturnType<typeof createRunner>,
): Promise<SimulationFailure> {
  const whole = { quiet: false, untilMs: setup.plan.forMs, solo };
  const record: Play = async (part, how) => {
    const { result, steps } = await run({ seed, reduction: { ...whole, ...part }, record: traceLines, ...how });
    return steps === undefined ? recordUpTo(result, part) : { result, steps };
  };
  /** A run that has lost its thread has no steps, so it is repeated up to its last. */
  const recordUpTo = async (result: RunResult, part: Parameters<Play>[0]): Promise<Played> => {
    const reduction = { ...whole, ...part };
    const { steps = [] } = await run({ seed, reduction, record: traceLines, stopAt: result.fatalStep });
    return { result, steps };
  };

  const keep = given?.keep ?? drawSteps(seed, solo).map((_, at) => at);
  const part = { keep, ...(given?.times && { times: given.times }) };
  let played: Played;
  if (earlierResult === undefined) played = await record(part);
  else if (earlierSteps === undefined) played = await recordUpTo(earlierResult, part);
  else played = { result: earlierResult, steps: earlierSteps };
  if (shrink && earlierResult !== undefined && !hangs(played)) played = await shrinkSteps(played, record);

  const reduction = { ...whole, ...partOf(played.steps) };
  const { result, steps: all } = played.result.violation === undefined ? played : await explain(played, record, setup);
  const steps = all.filter((step) => "input" in step || (step.kind !== "command" && step.kind !== "query"));
  const trace = lastSteps(steps, traceLines).map(describeStep);
  return { seed, result, reduction, quiesce: false, replay: replayOf(seed, setup), faults: [], trace, steps };
}

/** Leaves out the steps that the failure does not need. The others keep their times. */
async function shrinkSteps(failed: Played, play: Play): Promise<Played> {
  let best = failed;
  let budget = MAX_STEPS;
  let hasHung = false;
  const attempt = async (keep: readonly number[]) => {
    if (budget <= 0) return undefined;
    const next = await play({ ...partOf(best.steps), keep });
    budget -= costOf(next);
    hasHung = hangs(next);
    // A deploy takes place even if it is left out.
    if (!failsAlike(next, failed) || next.steps.length >= best.steps.length) return undefined;
    best = next;
    return partOf(best.steps).keep;
  };
  if (best.steps.length > LONG_FAILURE) {
    await cutCoarsely(best.steps, async (fewer) => (await attempt(partOf(fewer).keep)) && best.steps);
    if (!hasHung) budget = MAX_STEPS;
  }
  let before: number;
  do {
    before = best.steps.length;
    await removeChunks(partOf(best.steps).keep, attempt);
  } while (best.steps.length < before && budget > 0);
  return best;
}

/** Plays a failure again. Adds the invariant's queries if it needs them, and what else a reader must know. */
async function explain(failed: Played, play: Play, setup: Setup): Promise<Played> {
  const noteOnDate = noteOnDateOf(failed, setup);
  // Each experiment would cost a thread, and perhaps `stuckMs`.
  if (failed.result.fatalStep !== undefined) return noteOnDate === undefined ? failed : withNote(failed, noteOnDate);
  const part = partOf(failed.steps);
  const listed = await play(part, { invariant: "listed" });
  const hasQueries = listed.steps.some(({ byInvariant }) => byInvariant);
  const needsQueries = hasQueries && !failsAlike(await play(part, { invariant: "last" }), failed);
  const needsDate = noteOnDate !== undefined && !(await failsOnUsualDate(failed, play));
  // The experiments mean something only if the run repeats before and after them.
  const isRepeatable = repeats(listed, failed) && repeats(await play(part), failed);
  if (!isRepeatable) return withNote(failed, NOT_REPEATABLE);
  const shown = needsQueries ? listed : failed;
  return needsDate ? withNote(shown, noteOnDate) : shown;
}

/** Names the date that a run has drawn, unless it is the usual one. */
function noteOnDateOf({ steps: [first] }: Played, setup: Setup): string | undefined {
  const began = first?.time === undefined ? BEGIN_MS : first.time - first.atMs;
  if (began === BEGIN_MS || setup.soloDate !== undefined) return undefined;
  // No experiment proves the dependence, since the time also seeds the machine's random numbers.
  return (
    `The failure may depend on the date: this run began at ${new Date(began).toISOString()}. If the machine or the ` +
    "workload has fixed dates, pin the beginning of solo runs with soloDate, or --solo-date 2026-01-01."
  );
}

async function failsOnUsualDate(failed: Played, play: Play): Promise<boolean> {
  const moved = failed.steps.map((step) => ({ ...step, time: BEGIN_MS + step.atMs }));
  return failsAlike(await play(partOf(moved), { soloDate: BEGIN_MS }), failed);
}

/** The positions and the times of these steps. */
function partOf(steps: readonly SoloStep[]): Required<Pick<Reduction, "keep" | "times">> {
  const times = Object.fromEntries(steps.map(({ index, time = 0 }) => [index - 1, time]));
  return { keep: steps.map(({ index }) => index - 1), times };
}

function failsAlike(one: Played, other: Played): boolean {
  return one.result.violation?.check === other.result.violation?.check;
}

/** Whether two runs have made the same calls, and fail alike. Their results may differ, if that is the failure. */
function repeats(one: Played, other: Played): boolean {
  const inputsOf = ({ steps }: Played) => steps.filter(({ byInvariant }) => !byInvariant).map(({ input }) => input);
  return failsAlike(one, other) && isEqual(inputsOf(one), inputsOf(other));
}

function hangs({ result }: Played): boolean {
  return result.violation?.check === "every call returns";
}

/** The cost of an attempt, in steps. An attempt that hangs takes `stuckMs`, and so is the last. */
function costOf(played: Played): number {
  if (hangs(played)) return MAX_STEPS;
  return played.result.fatalStep === undefined ? played.result.turns + STEPS_PER_RUN : STEPS_PER_THREAD;
}

function withNote({ result, steps }: Played, note: string): Played {
  const violation = result.violation && { ...result.violation, message: `${result.violation.message}\n  ${note}` };
  return { result: { ...result, violation }, steps };
}

/** The seed finds and shrinks the same run again, so the command needs no list of steps. */
function replayOf(seed: number, setup: Setup): string {
  const parts = [`--seeds ${seed}..${seed}`, `--for ${setup.plan.forMs}ms`, "--solo"];
  if (setup.soloDate !== undefined) parts.push(`--solo-date ${new Date(setup.soloDate).toISOString()}`);
  return [...parts, ...flagsOf(setup)].join(" ");
}
