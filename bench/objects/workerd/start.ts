import { copyFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { freePorts, startProcess } from "../../../src/tools/bench/harness/process.ts";
import type { BurstResult } from "../../helpers/burst.ts";
import type { Setup, Subject } from "../subject.ts";
import type { Job } from "./worker.ts";

/** Starts a fresh workerd on a free port of 127.0.0.1. Disposing of it terminates the process. */
export async function startWorkerd(setup: Setup): Promise<Subject & AsyncDisposable> {
  const { contestant, compiled, directory, workload, size } = setup;
  const config = join(compiled, "workerd", "config.capnp");
  await copyFile(new URL("config.capnp", import.meta.url), config);
  const program: string = createRequire(import.meta.url)(contestant.path).default;
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = [`--socket-addr=http=${address}`, `--directory-path=disk=${directory}`];
  const server = startProcess(program, ["serve", config, ...flags]);
  const url = `http://${address}/`;
  await server.ready(() => fetch(url, { method: "HEAD" }).catch(() => undefined));
  const run = async (job: Job) => {
    const response = await fetch(url, { method: "POST", body: JSON.stringify(job), headers: { connection: "close" } });
    if (!response.ok) throw new Error(`workerd answered ${response.status}: ${server.output()}`);
    return response.json();
  };
  return {
    fill: async () => void (await run({ workload, size })),
    load: async (load) => (await run({ workload, size, load })) as BurstResult,
    stop: server.stop,
    [Symbol.asyncDispose]: server[Symbol.asyncDispose],
  };
}
