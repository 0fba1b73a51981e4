import { fork } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { published } from "../../../built/compiled.ts";
import { isSoak } from "../../../built/seed.ts";
import { EtcdServers, hasEtcd } from "../../hosts/etcd-servers.ts";
import type { Requests } from "../fixtures/order-release.ts";

async function start(release: "old" | "next", options: object) {
  const program = published("test/services/object/fixtures/order-release.ts");
  const child = fork(program, [release, JSON.stringify(options)], { execArgv: [] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const exited = once(child, "exit").then(([code]) => Promise.reject(new Error(`${release} has exited with ${code}`)));
  const reply = async () => (await Promise.race([once(child, "message"), exited]))[0];
  await reply();
  return <Name extends keyof Requests>(name: Name) => {
    child.send(name);
    return reply() as ReturnType<Requests[Name]>;
  };
}

async function deploy(options: object): Promise<void> {
  const old = await start("old", options);
  const next = await start("next", options);
  const total = async (stage: "begun" | "placed") => (await old("orders"))[stage] + (await next("orders"))[stage];
  const expectRight = async (query: "count" | "sum") => {
    const least = await total("placed");
    const found = await next(query);
    expect(found, query).toBeGreaterThanOrEqual(least);
    expect(found, query).toBeLessThanOrEqual(await total("begun"));
  };
  await expectRight("count");
  // The old release goes on creating objects after the pass.
  const { placed } = await old("orders");
  const rounds = isSoak() ? 5 : 2;
  for (let round = 0; round < rounds || (await old("orders")).placed < placed + 20; round++) {
    await expectRight("count");
    await expectRight("sum");
  }
  await old("stop");
  await expectRight("count");
  await vi.waitFor(async () => expect(await next("problems")).toEqual([]), { timeout: 120_000, interval: 100 });
  await next("stop");
}

const LONG = { timeout: 600_000 };

test("a rolling deploy adds an indexed field under steady writes, with attach", LONG, () =>
  deploy({ directory: temporaryFolder(), attach: true, peers: 1 }),
);

test("a rolling deploy adds an indexed field under steady writes, on etcd", { ...LONG, skip: !hasEtcd }, async () => {
  const servers = await EtcdServers.start(1);
  onTestFinished(() => servers.stop());
  await deploy({ etcd: { hosts: servers.hosts, prefix: "orders/" } });
});
