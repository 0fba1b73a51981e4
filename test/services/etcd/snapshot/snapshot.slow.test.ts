import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { Etcd3 } from "etcd3";
import { expect, onTestFinished, test } from "vitest";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { freePorts, startProcess } from "../../../../src/tools/bench/harness/process.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { isInstalled } from "../../../fixtures/programs.ts";

const hasPrograms = isInstalled("etcd", "etcdctl");

/** Runs etcdctl at a host. @returns what it says. */
async function etcdctl(host: string, ...args: string[]): Promise<string> {
  const env = { ...process.env, ETCDCTL_API: "3", ETCDCTL_ENDPOINTS: host };
  return (await promisify(execFile)("etcdctl", args, { env })).stdout;
}

test.skipIf(!hasPrograms)(
  "a snapshot begins a cluster of etcd with the same keys, history, leases and users",
  async () => {
    const folder = temporaryFolder();
    const file = join(folder, "snapshot.db");
    const etcd = await startEtcd({ peers: 3 });
    const [host = ""] = etcd.hosts;
    const client = new Etcd3({ hosts: host });
    onTestFinished(async () => {
      client.close();
      await etcd.stop();
    });
    await client.put("long").value("x".repeat(20_000));
    await client.put("deleted").value("1");
    const { header } = await client.put("changed").value("1");
    await client.put("changed").value("2");
    await client.delete().key("deleted");
    const lease = client.lease(600);
    await lease.put("leased").value("1");
    // So many that the tree has branches above branches.
    for (let round = 0; round < 200; round++) {
      const puts = Array.from({ length: 100 }, (_, key) => client.put(`k/${round}/${key}`).value("x".repeat(40)));
      await client
        .if("none", "Version", "==", 0)
        .then(...puts)
        .commit();
    }
    await client.user("ann").create("secret");
    await client.role("reader").create();
    await client.user("ann").addRole("reader");

    await etcdctl(host, "snapshot", "save", file);
    const data = join(folder, "data");
    await etcdctl(host, "snapshot", "restore", file, "--data-dir", data);
    const urls = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
    const [clients = "", peers = ""] = urls;
    const flags = ["--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers];
    const env = { ETCD_UNSUPPORTED_ARCH: process.arch };
    const real = startProcess("etcd", ["--data-dir", data, "--log-level", "error", ...flags], { cwd: folder, env });
    onTestFinished(() => real.stop());
    const restored = new Etcd3({ hosts: clients });
    onTestFinished(() => restored.close());
    await expect.poll(() => restored.get("changed").catch(() => ""), { timeout: 30_000 }).toBe("2");

    expect(await restored.getAll().strings()).toEqual(await client.getAll().strings());
    expect(await restored.get("changed").revision(header.revision)).toBe("1");
    expect(await restored.get("deleted").revision(header.revision)).toBe("1");
    expect(await etcdctl(clients, "user", "get", "ann")).toContain("reader");
    const id = BigInt(await lease.grant()).toString(16);
    expect(await etcdctl(clients, "lease", "timetolive", id, "--keys")).toContain("attached keys([leased])");
    // It goes on with the next revision.
    const next = await client.put("next").value("1");
    expect((await restored.put("next").value("1")).header.revision).toBe(next.header.revision);
    lease.release();
    // etcd verifies a password that was set here.
    await etcdctl(clients, "user", "add", "root:other");
    await etcdctl(clients, "user", "grant-role", "root", "root");
    await etcdctl(clients, "auth", "enable");
    expect(await etcdctl(clients, "--user", "ann:secret", "user", "get", "ann")).toContain("reader");
  },
);
