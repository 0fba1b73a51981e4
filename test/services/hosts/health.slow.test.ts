import { describe, expect, it, onTestFinished } from "vitest";
import { Host } from "../../../src/services/hosts/index.ts";
import { EtcdServers, hasEtcd } from "./etcd-servers.ts";

async function setUp(flags: readonly string[] = []) {
  const servers = await EtcdServers.start(1, flags);
  onTestFinished(() => servers.stop());
  const errors: string[] = [];
  const logger = { debug() {}, info() {}, warn() {}, error: (line: string) => void errors.push(line) };
  const host = await Host.start({ etcd: { hosts: servers.hosts, prefix: "app/" }, name: "one", logger });
  onTestFinished(() => host.stop());
  return { servers, host, errors };
}

describe.skipIf(!hasEtcd)("the health of a host", () => {
  it("fails while etcd is silent, and after a stop", async () => {
    const { servers, host } = await setUp();
    expect(await host.health({ timeoutMs: 60_000 })).toMatchObject({ status: "ok", problems: [] });
    await servers.pause(0);
    const silent = await host.health({ timeoutMs: 200 });
    servers.resume(0);
    expect(silent.problems).toMatchObject([{ code: "calls-fail", advice: expect.stringContaining("etcd") }]);
    await host.stop();
    expect(await host.health()).toMatchObject({ status: "failing", problems: [{ code: "stopped" }] });
  });

  it("fails while etcd is full, with advice for etcd", async () => {
    const { host, errors } = await setUp(["--quota-backend-bytes=1000000"]);
    const put = () => host.propose({ op: "put", key: "k", value: "x".repeat(400_000) }, { timeoutMs: 60_000 });
    await expect.poll(() => put().catch(({ code }) => code), { timeout: 60_000 }).toBe("ERR_STORAGE_FULL");
    await expect
      .poll(() => errors, { timeout: 60_000 })
      .toContainEqual(expect.stringContaining("one is waiting for room in etcd"));
    const { problems } = await host.health({ timeoutMs: 60_000 });
    expect(problems).toMatchObject([{ code: "calls-fail", advice: expect.stringContaining("--quota-backend-bytes") }]);
    expect(errors.join()).not.toContain("disk space");
  });
});
