import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { expect, it } from "vitest";
import { markLoading, refuseIfLoading } from "../../../src/cluster/threads/loading-modules.ts";
import { replicate, Supervisor } from "../../../src/index.ts";
import { Host } from "../../../src/services/hosts/index.ts";
import { spawnCluster } from "../../../src/tools/testing/index.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";

const machine = "file:///app.mjs";

it.each<[string, () => Promise<unknown>]>([
  ["a supervisor", () => Supervisor.start({ machine })],
  ["one that attaches", () => Supervisor.start({ machine: { module: machine }, directory: "unused", attach: true })],
  ["a host", () => Host.start({ machine, etcd: { hosts: "127.0.0.1:1", prefix: "test/" } })],
  ["a test cluster", () => spawnCluster({ machine })],
  ["an object", () => replicate(machine)],
])("the start of %s is refused while its module is loading", async (_, start) => {
  const error = await markLoading(machine, () => raftError(start()));
  expect(error).toMatchObject({ code: "ERR_MACHINE_MODULE", message: expect.stringContaining("a file of its own") });
});

it("a thread inherits a load, until that ends", async () => {
  const program = `const { getEnvironmentData, parentPort } = require("node:worker_threads");
    const [{ isActive }] = getEnvironmentData("flotilla.loadingModules");
    parentPort.on("message", () => parentPort.postMessage(isActive[0]));`;
  const ask = async (worker: Worker) => {
    worker.postMessage("");
    return (await once(worker, "message"))[0];
  };
  const worker = await markLoading(machine, async () => {
    refuseIfLoading("file:///other.mjs");
    const started = new Worker(program, { eval: true });
    expect(await ask(started)).toBe(1);
    return started;
  });
  refuseIfLoading(machine);
  expect(await ask(worker)).toBe(0);
  await worker.terminate();
});
