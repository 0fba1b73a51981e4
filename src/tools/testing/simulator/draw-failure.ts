import type { SimulationFailure } from "./investigate.ts";
import { createRunner } from "./runner.ts";
import { checkOptions, type SimulateOptions } from "./simulate.ts";
import { describeStep } from "./solo/describe-step.ts";

/**
 * Reruns a failure and renders it as a self-contained HTML file, which shows each step up to the violation together
 * with the Raft rule that explains it.
 * @param options the options with which `simulate` found the failure.
 * @param command the command that the page shows for reproducing the failure. Default: `flotilla simulate` with the
 * failure's `replay`.
 * @throws RaftError `ERR_INVALID_OPTION` or `ERR_MACHINE_MODULE`, as `simulate` does.
 */
export async function drawFailure(
  failure: SimulationFailure,
  options: Pick<
    SimulateOptions,
    | "machine"
    | "commands"
    | "from"
    | "fromCommands"
    | "forMs"
    | "peers"
    | "conformance"
    | "compareResults"
    | "quiesce"
    | "threads"
    | "stuckMs"
  > = {},
  command = `flotilla simulate ${failure.replay}`,
): Promise<string> {
  const { task } = checkOptions({ ...options, quiesce: failure.quiesce ?? options.quiesce });
  const { seed, reduction, faults, steps } = failure;
  const { violation, fatalStep: stopAt } = failure.result;
  // A hang or a crash must not take the calling thread with it.
  const needsThread = stopAt !== undefined || (options.threads ?? violation?.check === "no crash of the code");
  const { run, destroy } = createRunner(task, needsThread ? 1 : 0);
  // A solo run has no peers, and its failure has all its steps.
  const { page } = steps ? {} : await run({ seed, reduction, record: "page", stopAt }).finally(destroy);
  const { drawPlan } = await import("./plan.ts");
  const { recordingHtml } = await import("../../page/recording.ts");
  const peers = Array.from({ length: steps ? 0 : drawPlan(seed, task.plan).peers }, (_, at) => `p${at + 1}`);
  // The run may have ended before any peer has applied the failing command.
  const last = violation?.entry === undefined ? undefined : failure.commands?.at(-1);
  const culprit = last === undefined ? "" : `\nentry ${last.trim()}`;
  const problem = violation === undefined ? "nothing" : `${violation.check}: ${violation.message}${culprit}`;
  const note = (at: number, type: "note" | "broken", text: string) => ({ at, peer: "", event: { type, text } });
  const notes = (steps ?? []).map((step) => note(step.atMs, "note", describeStep(step)));
  const moments = page?.moments ?? [...notes, note(notes.at(-1)?.at ?? 0, "broken", problem)];
  const recording = { title: `seed ${seed}`, peers, moments, problem, entry: violation?.entry, faults, command };
  return recordingHtml(recording, page?.history ?? "");
}
