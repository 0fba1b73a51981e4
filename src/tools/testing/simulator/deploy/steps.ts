import { decode } from "../../../../machine/codec/codec.ts";
import { decodeOutcome } from "../checks/outcome.ts";
import type { LoggedCommand } from "../checks/replay.ts";
import { Draw } from "../draw.ts";
import { BEGIN_MS } from "../sim-clock.ts";
import type { SoloStep } from "../solo/steps.ts";

/** The step that becomes the deploy of a solo run. Commands lie before and after it. @param steps all steps of the run. */
export function drawDeployStep(seed: number, steps: readonly SoloStep[]): SoloStep {
  const inner = steps.filter(({ kind }) => kind === "command").slice(1, -1);
  const drawn = inner[new Draw(seed, "deploy", steps.length).integer(0, inner.length - 1)];
  // A run that is too short deploys at its end.
  return { kind: "deploy", index: drawn?.index ?? steps.length, atMs: (drawn ?? steps.at(-1))?.atMs ?? 0 };
}

/** A committed command of a cluster, in the form in which a failure shows it. */
export function stepOfCommand({ context: { index, time }, command, outcome }: LoggedCommand): SoloStep {
  const { result, threw } = decodeOutcome(outcome);
  const ending = threw === undefined ? { output: result } : { threw: `${threw.name}: ${threw.message}` };
  return { kind: "command", index, time, atMs: time - BEGIN_MS, input: decode(command), ...ending };
}

/** The last `count` steps. If there is a deploy, that too, and as many before it. */
export function lastSteps(steps: readonly SoloStep[], count: number): SoloStep[] {
  const after = steps.findIndex(({ kind }) => kind === "deploy") + 1;
  return [...steps.slice(0, after).slice(-count - 1), ...steps.slice(after).slice(-count)];
}

/** Adds to the message of a violation that it is the old machine's, unless the run has reached its deploy. */
export function blameOldMachine(message: string, steps: readonly SoloStep[]): string {
  if (steps.some(({ kind }) => kind === "deploy")) return message;
  return `${message}\n  The old machine has failed, before the deploy.`;
}
