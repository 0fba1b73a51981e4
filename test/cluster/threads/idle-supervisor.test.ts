import type { Worker } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { inTime } from "./fixtures/in-time.ts";

const machine = new URL("./fixtures/resident.ts", import.meta.url);

/** Starts and stops a cluster. @returns the threads that this one has started for it, and the id of its peer's. */
async function visit(options: SupervisorOptions = {}) {
  const started: Worker[] = [];
  const note = (worker: Worker) => started.push(worker);
  process.on("worker", note);
  onTestFinished(() => void process.off("worker", note));
  const cluster = await startCluster({ peers: 1, machine, durability: "process", ...options });
  const { threadId } = (await cluster.query(null, { consistency: "local" })) as { threadId: number };
  await cluster.stop();
  process.off("worker", note);
  return { started, peer: threadId };
}

test("a cluster without a directory leaves its supervisor's thread to the next, but not its peer's", async () => {
  await inTime(async () => {
    const [first, second] = [await visit(), await visit()];
    expect(second.started).toEqual([]);
    expect(second.peer).not.toBe(first.peer);
  });
});

test("with a directory, or with `reuseThreads: false`, a cluster neither takes a thread nor leaves one", async () => {
  for (const options of [{ directory: temporaryFolder() }, { reuseThreads: false }]) {
    const { started } = await visit(options);
    // A thread that has ended has no id.
    expect(started.map(({ threadId }) => threadId)).toEqual([-1]);
  }
});
