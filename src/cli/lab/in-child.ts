import { fork } from "node:child_process";
import { once } from "node:events";
import { enclose, onlyOwn } from "../../base/system/own-messages.ts";
import { ownModule } from "../../home.ts";
import { type Files, LoadError } from "../../tools/lab/grader/run-all.ts";
import type { Reply, Request } from "./grading-process.ts";
import type { Graded, RunOptions } from "./run-tests.ts";

/**
 * Calls `runTests` in a child process whose stdout is this process's stderr. A logger may write to file descriptor 1
 * directly, and a process cannot redirect its own.
 * @throws as `runTests` does.
 */
export async function runInChild(files: Files, graded: readonly Graded[], options: RunOptions, signal: AbortSignal) {
  signal.throwIfAborted();
  const stdio = ["ignore", 2, 2, "ipc"] as const;
  const child = fork(ownModule("cli/lab/grading-process"), { stdio: [...stdio], serialization: "advanced" });
  const release = () => child.connected && child.disconnect();
  let reply: Reply | undefined;
  const onReply = (received: Reply) => {
    reply = received;
    release();
  };
  child.on("message", onlyOwn(onReply));
  // If this fails, the process has exited, which is reported below.
  child.send(enclose<Request>({ files, names: graded.map(({ test }) => test.name), options }), () => {});
  signal.addEventListener("abort", release);
  const [code, killedBy] = await once(child, "exit").finally(() => signal.removeEventListener("abort", release));
  signal.throwIfAborted();
  if (reply === undefined) throw new Error(`the process that runs the tests has exited with ${killedBy ?? code}`);
  if ("message" in reply) throw reply.file ? new LoadError(reply.message, reply.file) : new Error(reply.message);
  for (const [at, { runs }] of graded.entries()) runs.push(...(reply.runs[at] ?? []));
}
