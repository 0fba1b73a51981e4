import type { RejectedCall } from "../checks/violation.ts";
import { Draw } from "../draw.ts";

/** How many commands the solo runs of a seed have. */
const LENGTHS = [30, 100, 300, 1_000, 10_000];
/** Averaged over the seeds, each length gets at most one command for this much of `forMs`. */
const MS_PER_COMMAND = 100;
/** The longest gap between two steps, of which each run draws one: from a millisecond to hours. */
const GAPS_MS = [1, 10, 100, 100, 1_000, 1_000, 60_000, 21_600_000] as const;
/** No run is longer, since a machine may catch up with its clock in small steps. */
export const MAX_SPAN_MS = 4 * 86_400_000;

/** A step of a solo run, in which a machine runs without a cluster. */
export interface SoloStep {
  /**
   * One instance takes all steps, and another only the commands. A restore replaces the first from its own snapshot.
   * Only a machine that is durable or has `beginRestore` is restored over an earlier state. With `from`, a deploy
   * replaces both instances with new machines.
   */
  readonly kind: "command" | "query" | "restore" | "restore over an earlier state" | "deploy";
  /** The log index of a command. Other steps have one too, and so indexes ascend with gaps. */
  readonly index: number;
  /** The virtual time since the start of the run, in milliseconds. */
  readonly atMs: number;
  /** The date of the step, in milliseconds since 1970. `simulate` always sets it. */
  readonly time?: number;
  /** Marks a query of the invariant. Such a query is listed only if the failure needs it. */
  readonly byInvariant?: true;
  /** The command or the query, as the workload has drawn it. */
  input?: unknown;
  /** The result or the answer. Absent if the call threw, did not return, or failed a check. */
  output?: unknown;
  /** The name and the message of what the call threw. */
  threw?: string;
}

/** The solo runs of a seed, by their number of commands. Long runs are costly, so only some seeds have them. */
export function soloRunsOf(seed: number, forMs: number): number[] {
  return LENGTHS.filter((length, at) => at === 0 || (seed + 1) % Math.ceil((length * MS_PER_COMMAND) / forMs) === 0);
}

/** The steps of a run, without inputs. Their times are a plan, from which the run's clock departs to aim. */
export function drawSteps(seed: number, length: number): SoloStep[] {
  const draw = new Draw(seed, "solo", length);
  const gapMs = Math.min(draw.pick(GAPS_MS), Math.floor(MAX_SPAN_MS / length));
  const restore = 0.25 / Math.sqrt(length);
  const weights = { command: 1, query: 0.15, restore, "restore over an earlier state": restore };
  const steps: SoloStep[] = [];
  let commands = 0;
  let atMs = 0;
  while (commands < length) {
    const kind = draw.weighted(weights);
    steps.push({ kind, index: steps.length + 1, atMs });
    if (kind === "command") commands++;
    atMs += draw.integer(0, gapMs);
  }
  return [...steps, { kind: "restore", index: steps.length + 1, atMs: steps.at(-1)?.atMs ?? 0 }];
}

/** The steps up to a call that a model has rejected. If that is a query, those up to the last one before a command. */
export function stepsUpTo(steps: readonly SoloStep[], { kind, entry }: RejectedCall): SoloStep[] {
  const next = steps.findIndex((step) => step.kind === "command" && step.index > entry);
  const before = next < 0 ? steps : steps.slice(0, next);
  return before.slice(0, before.findLastIndex((step) => step.kind === kind && !step.byInvariant) + 1);
}
