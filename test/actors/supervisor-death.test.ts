import { once } from "node:events";
import type { Worker } from "node:worker_threads";
import { expect, test } from "vitest";
import { raftError, startCluster } from "./fixtures/cluster.ts";

test("when the supervisor's thread dies, calls and the logger get the cause", async () => {
  const lines: string[] = [];
  const logger = { debug() {}, info() {}, warn() {}, error: (line: string) => void lines.push(line) };
  const spawned = once(process, "worker");
  const cluster = await startCluster({ peers: 1, logger });
  const [thread] = (await spawned) as [Worker];
  // The thread expects a port, and throws.
  thread.postMessage(null);
  await new Promise((resolve) => thread.once("exit", resolve));
  const error = await raftError(cluster.propose({ op: "put", key: "k", value: 1 }));
  expect(error).toMatchObject({ code: "ERR_STOPPED", cause: { name: "TypeError" } });
  expect(error.message).toContain((error.cause as Error).message);
  expect(lines.join()).toContain(error.message);
});
