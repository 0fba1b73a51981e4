import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { isInstalled } from "../../fixtures/programs.ts";
import { EtcdClient } from "../../services/etcd/client.ts";

const SCRIPT = [fileURLToPath(new URL("../../../bench/etcd.ts", import.meta.url))];

test("the help names the default address", async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [...SCRIPT, "--help"]);
  expect(stdout).toContain("by default http://127.0.0.1:2379");
  expect(stdout).not.toContain("measuring");
});

/** Runs the script on an etcd that another client uses before and during the run, and checks what is left there. */
async function runBesideOthers({ env = process.env, isInterrupted = false }): Promise<number> {
  const etcd = await startEtcd({ peers: 1 });
  onTestFinished(() => etcd.stop());
  const url = `http://${etcd.host(await etcd.leader()).replace("http://", "")}`;
  const other = new EtcdClient(url);
  onTestFinished(() => other.close());
  await other.put("bench-other/key", "kept");
  await other.call("Lease", "LeaseGrant", { ID: 1, TTL: 600 });

  const child = spawn(process.execPath, [...SCRIPT, "--quick", url], { env, stdio: ["ignore", "ignore", "pipe"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const closed = once(child, "close");
  let printed = "";
  child.stderr.on("data", (text) => {
    printed += text;
    if (isInterrupted && printed.includes("renew a lease")) child.kill("SIGINT");
  });
  await expect.poll(() => printed, { timeout: 60_000 }).toContain("TTL");
  await other.call("Lease", "LeaseGrant", { ID: 2, TTL: 600 });
  const [code] = await closed;

  expect(printed.split("\n")[0]).toContain(url);
  expect(await other.get("\0", { range_end: Buffer.from("\0") })).toEqual(["kept"]);
  const { leases } = await other.call("Lease", "LeaseLeases");
  expect(leases.map(({ ID }: { ID: number }) => ID).sort()).toEqual([1, 2]);
  return code;
}

const hasH2load = isInstalled("h2load");

test.skipIf(!hasH2load)("a run removes its keys and leases, and no others", async () => {
  expect(await runBesideOthers({})).toBe(0);
});

test.skipIf(!hasH2load || process.platform === "win32")("so does a run that is interrupted", async () => {
  await runBesideOthers({ isInterrupted: true });
});

test("so does a run that fails, since it finds no h2load", async () => {
  expect(await runBesideOthers({ env: { ...process.env, PATH: "" } })).toBe(1);
});
