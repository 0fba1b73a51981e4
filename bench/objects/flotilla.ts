import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { timed } from "../../src/tools/bench/harness/meter.ts";
import { type Flotilla, loadBuild } from "../helpers/build.ts";
import { anonymousMb } from "../helpers/memory.ts";
import type manyClasses from "./classes/many.ts";
import type { FlotillaSubject, Setup } from "./subject.ts";
import { runTimers } from "./timers.ts";
import { type Client, runLoad, WORKLOADS } from "./workloads.ts";

/** Opens a replicated object, or many, in this process. */
export async function openFlotilla(setup: Setup): Promise<FlotillaSubject> {
  const { contestant, size } = setup;
  const build = await loadBuild(contestant.path);
  const source = await sourceOf(setup);
  const openedAt = performance.now();
  const { replicated, client } = await start(build, source, setup);
  const supervisor = () => {
    if ("supervisor" in replicated) return replicated.supervisor;
    throw new Error("a host has no peers to measure");
  };
  const workload = WORKLOADS[setup.workload];
  const leaderStatus = async () => (await supervisor().leader()).status();
  return {
    fill: () => workload.fill(client, size),
    load: (load) => runLoad(client, setup, load),
    stop: () => replicated.stop(),
    async timeOfStart() {
      if ((await client.count(`item ${size - 1}`)) === 0) throw new Error("the last entry is missing after a restart");
      return performance.now() - openedAt;
    },
    async timeOfStop({ outstanding, seconds }) {
      const loading = runLoad(client, setup, { outstanding, seconds: Number.POSITIVE_INFINITY }).catch((error) => {
        if (error.code !== "ERR_STOPPED") throw error;
      });
      await Promise.race([loading, sleep(seconds * 1_000)]);
      return timed(() => Promise.all([replicated.stop(), loading]));
    },
    async memory() {
      const { commitIndex } = await leaderStatus();
      for (const peer of supervisor().peers) {
        await peer.start();
        while ((await peer.status()).lastApplied < commitIndex) await sleep(10);
      }
      return { resident: process.memoryUsage.rss() / 1e6, anonymous: anonymousMb([process.pid]) };
    },
    logBytes: async () => (await leaderStatus()).logBytes,
    total: () => client.total(),
    timers: (load) => runTimers(client, size, load),
  };
}

async function start({ open, replicate }: Flotilla, source: unknown, { workload, directory, options }: Setup) {
  if (WORKLOADS[workload].module !== "many") {
    const url = source as URL;
    const replicated = await (options && "etcd" in options
      ? replicate(url, options)
      : replicate(url, { directory, ...options }));
    return { replicated, client: replicated.object as unknown as Client };
  }
  const app = await open(source as typeof manyClasses, { directory, ...options });
  const { Account } = app;
  // Each item is an object of its own.
  const client: Partial<Client> = {
    receive: (item, count) => Account.get(item).receive(count),
    count: (item) => Account.get(item).count(),
    transfer: (from, to, count) => Account.get(from).transfer(to, count),
    annotate: (item, note) => Account.get(item).annotate(note),
    remindAt: (item, due) => Account.get(item).remindAt(due),
    lateness: (item) => Account.get(item).lateness(),
  };
  return { replicated: app, client: client as Client };
}

/** The first argument of `replicate` or `open`. */
async function sourceOf({ contestant, compiled, workload }: Setup): Promise<unknown> {
  const { module } = WORKLOADS[workload];
  const url = pathToFileURL(join(compiled, "classes", `${module}.mjs`));
  return contestant.name === "direct" ? (await import(url.href)).default : url;
}
