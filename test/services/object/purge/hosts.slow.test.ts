import { Etcd3 } from "etcd3";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { problemLog } from "../../../cluster/archive/fixtures/clusters.ts";
import { EtcdServers, hasEtcd } from "../../hosts/etcd-servers.ts";
import { Customer, KEPT, keepCalling, SECRET, storeAndForget } from "./fixtures/customers.ts";

test.each([false, true])("on etcd a purge covers the keys, and their history if compact is %s", async (compact) => {
  await using server = await startEtcd({ peers: 1 });
  await checkPurge(server, compact);
});

test.skipIf(!hasEtcd)("so it does on the real etcd", async () => {
  const servers = await EtcdServers.start(1);
  onTestFinished(() => servers.stop());
  await servers.ready();
  await checkPurge(servers, true);
});

test("a purge fails if etcd refuses the compaction, and succeeds once the advice is followed", async () => {
  await using server = await startEtcd({ peers: 1 });
  const hosts = [...server.hosts];
  const [anonymous, root] = [
    new Etcd3({ hosts }),
    new Etcd3({ hosts, auth: { username: "root", password: "secret" } }),
  ];
  for (const client of [anonymous, root]) onTestFinished(() => client.close());
  for (const name of ["root", "app"]) {
    await anonymous.user(name).create("secret");
    await anonymous.role(name).create();
    await anonymous.user(name).addRole(name);
  }
  await anonymous.role("app").grant({ permission: "Readwrite", range: anonymous.range({ prefix: "app/" }) });
  await anonymous.auth.authEnable();

  const etcd = { hosts, prefix: "app/", compact: true, auth: { username: "app", password: "secret" } };
  await using app = await open({ Customer }, { etcd, logger: problemLog().logger });
  await app.Customer.get("a").move(SECRET);
  await app.Customer.erase("a");
  await expect(app.purge()).rejects.toMatchObject({
    code: "ERR_STORAGE_FAILED",
    message: expect.stringContaining("needs the role root"),
  });
  await root.user("app").addRole("root");
  await app.purge();
});

async function checkPurge(server: { readonly hosts: readonly string[] }, compact: boolean): Promise<void> {
  const client = new Etcd3({ hosts: [...server.hosts] });
  onTestFinished(() => client.close());
  const read = (revision = 0) => client.kv.range({ key: Buffer.from("a"), range_end: Buffer.from("b"), revision });
  const has = async (text: string, revision = 0) =>
    (await read(revision)).kvs.some(({ value }) => value.includes(text));
  const etcd = { hosts: server.hosts, prefix: "app/", compact };
  await using app = await open({ Customer }, { name: "one", etcd });
  await using other = await open({ Customer }, { name: "other", etcd });
  await storeAndForget(other);
  expect(await has(SECRET)).toBe(true);
  const endCalls = keepCalling(other);
  expect(await other.purgeScope()).toMatchObject({ storage: "etcd", hasArchive: false, compactsEtcd: compact });
  await Promise.all([app.purge(), other.purge()]);
  await endCalls();
  expect([await has(SECRET), await has(KEPT)]).toEqual([false, true]);
  const unlessCompacted = (error: Error) => (error.message.includes("compacted") ? false : Promise.reject(error));
  let isInHistory = false;
  for (let revision = Number((await read()).header.revision); revision > 0 && !isInHistory; revision--) {
    isInHistory = await has(SECRET, revision).catch(unlessCompacted);
  }
  expect(isInHistory).toBe(!compact);
}
