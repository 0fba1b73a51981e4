import { Etcd3 } from "etcd3";
import { expect, it, onTestFinished } from "vitest";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { Host } from "../../../src/services/hosts/index.ts";

it("needs only the permission to read and write its prefix", async () => {
  const etcd = await startEtcd({ peers: 1 });
  onTestFinished(() => etcd.stop());
  const client = new Etcd3({ hosts: [...etcd.hosts] });
  onTestFinished(() => client.close());
  for (const name of ["root", "app"]) {
    await client.user(name).create("secret");
    await client.role(name).create();
    await client.user(name).addRole(name);
  }
  await client.role("app").grant({ permission: "Readwrite", range: client.range({ prefix: "app/" }) });
  await client.auth.authEnable();

  const auth = { username: "app", password: "secret" };
  const host = await Host.start({ etcd: { hosts: etcd.hosts, prefix: "app/", auth, compact: true } });
  onTestFinished(() => host.stop());
  await host.propose({ op: "put", key: "k", value: 1 });
  expect(await host.query({ op: "get", key: "k" })).toBe(1);
});
