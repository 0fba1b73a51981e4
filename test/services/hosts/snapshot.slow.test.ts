import { expect, it, onTestFinished } from "vitest";
import { durableKeyValueMap } from "../../../src/cluster/kv/map/durable-key-value.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { Host } from "../../../src/services/hosts/index.ts";
import { PATIENT } from "../../actors/fixtures/cluster.ts";

it.each([
  ["in memory", {}],
  ["that is durable", { machine: durableKeyValueMap }],
])("the state of a machine %s is written to etcd, and a new host begins with it", async (_, machine) => {
  const etcd = await startEtcd({ peers: 1 });
  onTestFinished(() => etcd.stop());
  const start = async (name: string) => {
    const host = await Host.start({ ...machine, name, etcd: { hosts: etcd.hosts, prefix: "test/", compact: true } });
    onTestFinished(() => host.stop());
    return host;
  };
  const host = await start("one");
  const events = host.events();
  const value = "x".repeat(900_000);
  for (let key = 0; key < 12; key++)
    await host.propose({ op: "put", key: `k${key}`, value: `${key}${value}` }, PATIENT);
  let index = 0;
  for await (const event of events) {
    if (event.type !== "snapshot") continue;
    index = event.index;
    break;
  }
  expect(index).toBeGreaterThan(8);
  await host.propose({ op: "put", key: "last", value: 1 }, PATIENT);
  const other = await start("two");
  for (const query of [{ op: "digest" }, { op: "size" }, { op: "get", key: "last" }, { op: "get", key: "k3" }]) {
    expect(await other.query(query, PATIENT)).toEqual(await host.query(query, PATIENT));
  }
  await other.propose({ op: "put", key: "k3", value: "new" }, PATIENT);
  expect(await host.query({ op: "get", key: "k3" }, PATIENT)).toBe("new");
});
