import { inspect } from "node:util";
import { enclose, onlyOwn } from "../../../base/system/own-messages.ts";
import { ownModule } from "../../../home.ts";
import type { RunContext } from "./bench.ts";
import type { Sample } from "./figures.ts";

// The process that `isolated` starts. When its parent disconnects, it ends the run, cleans up and exits.

export type Request = Readonly<{ module: string; name: string; args: unknown[] } & Omit<RunContext, "signal">>;
export type Reply = Readonly<{ result: Sample | Sample[] } | { name: string; message: string; printed: string }>;

const released = new AbortController();
process.once("disconnect", () => released.abort());
// Ctrl-C reaches the parent too, which then disconnects. A user who repeats it does not want to wait for the cleanup,
// but a closing terminal may send SIGHUP twice.
process.once("SIGINT", () => {});
process.once("SIGTERM", () => {});
process.on("SIGHUP", () => {});

async function perform({ module, name, folder, routing, args }: Request): Promise<void> {
  if (!process.connected) return;
  const send = (reply: Reply | string) => void process.send?.(enclose(reply), () => {});
  try {
    const { [name]: run } = await import(ownModule(`tools/bench/${module}`).href);
    send({ result: await run({ folder, routing, signal: released.signal, progress: send }, ...args) });
  } catch (error) {
    const { name, message } = Object(error);
    send({ name, message, printed: inspect(error) });
  }
  // The user's modules may have left timers behind.
  if (released.signal.aborted) process.exit();
  process.once("disconnect", () => process.exit());
}

process.on("message", onlyOwn(perform));
