import { fromErrorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { appFlags } from "../../../base/system/app-flags.ts";
import { createMachineCalls, MachineCalls } from "../../threads/machine-calls.ts";
import { Preloads } from "../../threads/preloads.ts";
import { SupervisedThread } from "../../threads/supervised-thread.ts";
import type { TaskData } from "../../threads/task.ts";
import type { Probe, Probed, ProbeResult } from "./probe-task.ts";

type Question = Pick<Probe, "machine" | "stores" | "checks">;

/**
 * Loads and constructs a state machine in a thread, as a peer would, and checks that it could start from the stores.
 * @throws RaftError `ERR_MACHINE_MODULE`, or `ERR_MACHINE_STUCK` if loading takes longer than `stuckMs` and than a minute.
 */
export async function probeMachine(question: Question, stuckMs: number): Promise<Probed> {
  const preloads = new Preloads(appFlags().preloads);
  for (;;) {
    const result = await probeOnce(question, stuckMs, preloads);
    if (result.kind === "loaded") return result;
    const error = fromErrorData(result.error);
    if (!result.mayLoadOnRetry) throw error;
    preloads.need(error);
  }
}

async function probeOnce(question: Question, stuckMs: number, preloads: Preloads): Promise<ProbeResult> {
  const [calls, result] = [createMachineCalls(1), Promise.withResolvers<ProbeResult>()];
  const probe: Probe = { ...question, leftOut: preloads.leftOut, calls };
  const problem = `the state machine's module cannot be loaded: ${question.machine.module}`;
  const thread = new SupervisedThread<ProbeResult, never>({
    module: "cluster/threads/task-thread",
    name: "the check of the state machine",
    data: { module: "cluster/deploy/probe/probe-task", data: probe } satisfies TaskData,
    preloads,
    calls: new MachineCalls(calls, 0),
    stuckMs,
    wording: { uncaught: ["ERR_MACHINE_MODULE", problem] },
    onMessage: result.resolve,
    onExit: ({ code, error }) => {
      const ended = new RaftError("ERR_MACHINE_MODULE", `${problem}: its thread ended with exit code ${code}`);
      result.reject(preloads.blame(error ?? ended));
    },
  });
  // The module may have left timers that keep its thread alive.
  return result.promise.finally(() => thread.terminate());
}
