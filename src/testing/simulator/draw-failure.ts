import type { SimulationFailure } from "./investigate.ts";
import { checkOptions, type SimulateOptions } from "./simulate.ts";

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
  options: Pick<SimulateOptions, "machine" | "forMs" | "peers" | "conformance" | "compareResults" | "quiesce"> = {},
  command = `flotilla simulate ${failure.replay}`,
): Promise<string> {
  const { task } = checkOptions({ ...options, quiesce: failure.quiesce ?? options.quiesce });
  const { failurePage } = await import("./failure-page.ts");
  return failurePage(failure, task, command);
}
