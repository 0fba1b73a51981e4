import { fork } from "node:child_process";
import { once } from "node:events";
import { enclose, onlyOwn } from "../../../base/system/own-messages.ts";
import { ownModule } from "../../../home.ts";
import { UsageError } from "../../text/usage-error.ts";
import { type ProgressContext, Unmeasurable } from "./bench.ts";
import type { Sample } from "./figures.ts";
import type { Reply, Request } from "./isolated-task.ts";
import { together } from "./latencies.ts";

/**
 * Calls `run` in a new process. A process keeps much of the memory that it has freed, and its optimized code, so in a
 * shared one the figures would depend on what ran before.
 * @param module exports `run` under its own name. A path below the benchmarks' folder, without the extension.
 * @param args plain data.
 */
export async function isolated<Args extends unknown[], Result extends Sample | Sample[]>(
  { folder, signal, progress, routing }: ProgressContext,
  module: string,
  run: (context: ProgressContext, ...args: Args) => Promise<Result>,
  ...args: Args
): Promise<Result> {
  signal.throwIfAborted();
  const child = fork(ownModule("tools/bench/harness/isolated-task"), { serialization: "advanced" });
  const release = () => child.connected && child.disconnect();
  let reply: Reply | undefined;
  const onMessage = (message: Reply | string) => {
    if (typeof message === "string") return progress(message);
    reply = message;
    release();
  };
  child.on("message", onlyOwn(onMessage));
  // If this fails, the process has exited, which is reported below.
  child.send(enclose<Request>({ module, name: run.name, folder, routing, args }), () => {});
  signal.addEventListener("abort", release);
  const [code, killedBy] = await once(child, "exit").finally(() => signal.removeEventListener("abort", release));
  signal.throwIfAborted();
  if (reply === undefined) throw new Unmeasurable(`the run's process exited with ${killedBy ?? code}`);
  if ("result" in reply)
    return (Array.isArray(reply.result) ? reply.result.map(revive) : revive(reply.result)) as Result;
  if (reply.name === "UsageError") throw new UsageError(reply.message);
  throw reply.name === "Unmeasurable" ? new Unmeasurable(reply.message) : new Error(reply.printed);
}

/** Cloning keeps the data of the latencies, but not their class. */
function revive(sample: Sample): Sample {
  return sample.latencies ? { ...sample, latencies: together([sample.latencies]) } : sample;
}
