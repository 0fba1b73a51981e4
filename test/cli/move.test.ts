import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { startEtcd } from "../../src/services/etcd/index.ts";
import { Host } from "../../src/services/hosts/index.ts";
import { allUp, PATIENT, startCluster } from "../actors/fixtures/cluster.ts";
import { emptyDirectories, put } from "../actors/fixtures/directories.ts";
import { command } from "../built/command.ts";

test("flotilla move accepts all directories of a cluster while one is not mounted", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  await put(cluster, "moved");
  await cluster.stop();
  rmSync(directories[0], { recursive: true });
  const server = await startEtcd({ peers: 1 });
  onTestFinished(() => server.stop());
  const target = ["--etcd", String(server.hosts), "--prefix", "moved/"];
  await promisify(execFile)(process.execPath, [command(), "move", ...directories, ...target]);
  const host = await Host.start({ etcd: { hosts: server.hosts, prefix: "moved/" } });
  onTestFinished(() => host.stop());
  expect(await host.query({ op: "get", key: "k" }, PATIENT)).toBe("moved");
});
