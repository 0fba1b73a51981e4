import assert from "node:assert/strict";
import type * as kvEntry from "../../src/kv.ts";
import { startSpan } from "../../src/tools/bench/harness/meter.ts";
import type * as testingEntry from "../../src/tools/testing/index.ts";
import { loadModule } from "../helpers/build.ts";
import { serveSubject } from "../helpers/subject.ts";

export interface Setup {
  /** The entry point of a build of flotilla. */
  readonly build: string;
}

export type Tests = Awaited<ReturnType<typeof openTests>>;

async function openTests({ build }: Setup) {
  const { KvClient } = await loadModule<typeof kvEntry>(build, "kv");
  const testing = await loadModule<typeof testingEntry>(build, "tools/testing/index");
  const starts = {
    spawnCluster: () => testing.spawnCluster({ peers: 5 }),
    simulateCluster: () => testing.simulateCluster({ peers: 5 }),
  };
  return {
    /** Runs the README's test once. */
    async cpuMs(kind: keyof typeof starts) {
      const endSpan = startSpan();
      const cluster = await starts[kind]();
      const kv = new KvClient(cluster);
      await kv.append("log", "a");
      await (await cluster.checkOneLeader()).crash();
      await kv.append("log", "b");
      await cluster.disconnect((await cluster.checkOneLeader()).id);
      await kv.append("log", "c");
      assert.equal((await kv.get("log"))?.value, "abc");
      await cluster.stop();
      return endSpan().cpuSeconds * 1_000;
    },
    async stop() {},
  };
}

await serveSubject(openTests);
