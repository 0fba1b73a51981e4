import type { EtcdOptions } from "../../src/services/hosts/options.ts";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { startSpan } from "../../src/tools/bench/harness/meter.ts";
import { loadBuild } from "../helpers/build.ts";
import { serveSubject, setupOf } from "../helpers/subject.ts";

export interface Setup {
  readonly build: string;
  readonly etcd: EtcdOptions;
}

const { open, schedule } = await loadBuild(setupOf<Setup>().build);
const CALLS = 1_000;
const CACHE_BYTES = 1 << 20;

class Account {
  name = "";
  balance = 0;
  create(name: string) {
    this.name = name;
  }
  createWithTimer(name: string) {
    this.create(name);
    schedule(this, "create", { in: 86_400_000 }, name);
  }
}

export type Host = Awaited<ReturnType<typeof openHost>>;

async function openHost({ etcd }: Setup) {
  const starting = startSpan();
  const app = await open({ Account }, { etcd, objectCacheBytes: CACHE_BYTES });
  const started = { "start ms": starting().seconds * 1_000, "memory MB": process.memoryUsage.rss() / 1e6 };
  const calls = (first: number) =>
    forEachIndex(CALLS, 1, (at) =>
      app.Account.get(`new ${first + at}`, { idempotencyKey: `request ${first + at}` }).createWithTimer("name"),
    );
  return {
    fill: (objects: number) =>
      forEachIndex(objects, 1_000, (at) => app.Account.get(`u${at}`, { timeoutMs: 60_000 }).create(`Customer ${at}`)),
    async measure() {
      // The first calls warm up.
      await calls(0);
      const stop = startSpan();
      await calls(CALLS);
      return { ...started, "CPU ms a call": (stop().cpuSeconds * 1_000) / CALLS };
    },
    stop: () => app.stop(),
  };
}

await serveSubject(openHost);
