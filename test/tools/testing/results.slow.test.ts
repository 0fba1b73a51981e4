import { describe, expect, it, onTestFinished } from "vitest";
import { type ClusterOptions, LabError, spawnCluster } from "../../../src/tools/testing/index.ts";

/** Its snapshot leaves out `last`. */
const MACHINE = `import { threadId } from "node:worker_threads";
export default class {
  last = 0;
  list = [];
  apply(command) {
    if (command === "token") return { token: ++this.last };
    if (command === "thread") throw new Error("in thread " + threadId);
    if (command === "function") return () => {};
    this.list.push(command);
    return this.list;
  }
  query() {}
  snapshot() { return Buffer.from(JSON.stringify(this.list)); }
  restore(chunks) { this.list = JSON.parse(Buffer.concat([...chunks])); }
}`;

async function spawn(options: ClusterOptions = {}) {
  const machine = new URL(`data:text/javascript,${encodeURIComponent(MACHINE)}`);
  const cluster = await spawnCluster({ machine, peers: 2, durability: "process", ...options });
  onTestFinished(() => cluster.stop().catch(() => {}));
  return cluster;
}

describe("A cluster for tests", () => {
  it("accepts equal results, also in a replay, and finds a field that the snapshot leaves out", async () => {
    const cluster = await spawn();
    const session = await cluster.session();
    // These results are part of the state, and a replay applies them in other portions.
    await Promise.all(Array.from({ length: 100 }, (_, at) => session.propose(at)));
    await cluster.one("function", 2, { retry: true });
    await cluster.one("token", 2, { retry: true });
    await cluster.restart("p2");
    await cluster.connect("p2");
    await cluster.one("replayed", 2, { retry: true });

    await cluster.peer("p2").snapshot();
    await cluster.restart("p2");
    await cluster.connect("p2");
    const failure = await cluster.one("token", 2, { retry: true }).catch((error) => error);
    expect(failure).toBeInstanceOf(LabError);
    expect(failure.message).toMatch(/^The command 'token' .*\n.* in \.token: .*\n.*cause is the snapshot: p2/);
    await expect(cluster.stop()).rejects.toBe(failure);
  });

  it("finds errors that differ, also for the command of a session", async () => {
    const cluster = await spawn();
    const session = await cluster.session();
    await expect(session.propose("thread")).rejects.toThrow("in thread");
    await expect(cluster.one("next", 2, { retry: true })).rejects.toThrow(/'thread' .* threw .*\n.*nondeterminism/);
  });

  it("does not compare results with `compareResults: false`", async () => {
    const cluster = await spawn({ compareResults: false, trace: true });
    await cluster.one("thread", 2, { retry: true });
    await expect(cluster.stop()).resolves.toBeUndefined();
  });
});
