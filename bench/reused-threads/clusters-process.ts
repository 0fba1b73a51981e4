import assert from "node:assert/strict";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type * as kvEntry from "../../src/kv.ts";
import { cpuSecondsOf } from "../../src/tools/bench/harness/meter.ts";
import type * as testingEntry from "../../src/tools/testing/index.ts";
import { loadBuild, loadModule } from "../helpers/build.ts";
import { serveSubject } from "../helpers/subject.ts";

export interface Setup {
  /** The entry point of a build of flotilla. */
  readonly build: string;
  readonly name: "map" | "javascript" | "typescript" | "objects";
  /** The folder with the modules of the state machines and the classes. */
  readonly modules: string;
  readonly options: { readonly reuseThreads?: true };
}

export type Clusters = Awaited<ReturnType<typeof openClusters>>;

/** A running cluster or app, which counts its commands. */
interface Counting {
  command(): Promise<unknown>;
  count(): Promise<unknown>;
  stop(): Promise<unknown>;
}

type Classes = { Counter: new () => { add(): number } };

const COMMANDS = 10;

const CASES: Record<Setup["name"], (setup: Setup) => Promise<Counting>> = {
  map: startMap,
  javascript: (setup) => startMachine(setup, "machine.mjs"),
  typescript: (setup) => startMachine(setup, "machine.mts"),
  objects: startApp,
};

function loadTesting(build: string) {
  return loadModule<typeof testingEntry>(build, "tools/testing/index");
}

async function startMap({ build, options }: Setup): Promise<Counting> {
  const { KvClient } = await loadModule<typeof kvEntry>(build, "kv");
  const cluster = await (await loadTesting(build)).spawnCluster(options);
  const kv = new KvClient(cluster);
  return {
    command: () => kv.append("log", "a"),
    count: async () => String((await kv.get("log"))?.value).length,
    stop: () => cluster.stop(),
  };
}

async function startMachine({ build, modules, options }: Setup, file: string): Promise<Counting> {
  const machine = pathToFileURL(join(modules, file));
  const cluster = await (await loadTesting(build)).spawnCluster({ ...options, machine });
  return { command: () => cluster.propose("add"), count: () => cluster.query("count"), stop: () => cluster.stop() };
}

async function startApp({ build, modules, options }: Setup): Promise<Counting> {
  const app = await (await loadBuild(build)).open<Classes>(pathToFileURL(join(modules, "classes.mjs")), options);
  let count = 0;
  return {
    async command() {
      count = await app.Counter.get("a").add();
    },
    count: async () => count,
    stop: () => app.stop(),
  };
}

async function openClusters(setup: Setup) {
  const cpuSeconds = () => cpuSecondsOf([process.pid], { withChildren: true });
  return {
    /** Starts, uses and stops a number of clusters, one after the other. @returns the CPU time of all. */
    async cpuMs(clusters: number) {
      const before = cpuSeconds();
      for (let started = 0; started < clusters; started++) {
        const cluster = await CASES[setup.name](setup);
        for (let made = 0; made < COMMANDS; made++) await cluster.command();
        assert.equal(await cluster.count(), COMMANDS);
        await cluster.stop();
      }
      return (cpuSeconds() - before) * 1_000;
    },
    async stop() {},
  };
}

await serveSubject(openClusters);
