import { createRequire } from "node:module";
import { join } from "node:path";
import { freePorts, startProcess } from "../../src/tools/bench/harness/process.ts";
import { loadBuild } from "../helpers/build.ts";

const NAME = "empty";
const CONCURRENCY = 100;

/** The same operations for both contestants. */
export interface Queue {
  /** The processes that it runs in. */
  readonly pids: readonly number[];
  /** Resolves when this many empty tasks are on disk. */
  enqueue(count: number): Promise<unknown>;
  /** @returns a function that stops the worker, and resolves when its completions are on disk. */
  work(handler: () => Promise<void>): Promise<() => Promise<void>>;
  waiting(): Promise<number>;
  close(): Promise<void>;
}

/** @param build the path of `dist/index.js`. */
export async function openFlotilla(build: string, directory: string): Promise<Queue> {
  const { open } = await loadBuild(build);
  const app = await open({ Unused: class {} }, { directory });
  return {
    pids: [process.pid],
    enqueue: (count) => Promise.all(Array.from({ length: count }, () => app.enqueue(NAME, {}))),
    async work(handler) {
      const worker = await app.work(NAME, handler, { concurrency: CONCURRENCY });
      return () => worker.stop();
    },
    async waiting() {
      const pending = (await app.metrics()).find(({ name }) => name === "flotilla_tasks_pending");
      return pending?.kind === "gauge" ? (pending.values[0]?.value ?? 0) : Number.NaN;
    },
    close: () => app.stop(),
  };
}

/** Starts a Redis that flushes each write before it replies. @param rivals the folder in which BullMQ is installed. */
export async function openBullMq(rivals: string, directory: string): Promise<Queue> {
  const { Queue, Worker } = createRequire(join(rivals, "index.js"))("bullmq");
  const [port] = await freePorts(1);
  const connection = { host: "127.0.0.1", port };
  const settings = { bind: connection.host, port, dir: directory, appendonly: "yes", appendfsync: "always", save: "" };
  const redis = startProcess(
    "redis-server",
    Object.entries(settings).flatMap(([name, value]) => [`--${name}`, `${value}`]),
  );
  await redis.ready(() => redis.output().includes("Ready to accept connections"));
  const queue = new Queue(NAME, { connection });
  const job = { name: NAME, data: {}, opts: { removeOnComplete: true } };
  return {
    pids: [process.pid, redis.pid],
    enqueue: (count) => queue.addBulk(Array.from({ length: count }, () => job)),
    async work(handler) {
      const worker = new Worker(NAME, handler, { connection, concurrency: CONCURRENCY });
      await worker.waitUntilReady();
      return () => worker.close();
    },
    waiting: () => queue.count(),
    async close() {
      await queue.close();
      await redis.stop();
    },
  };
}
