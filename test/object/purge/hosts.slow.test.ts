import { Etcd3 } from "etcd3";
import { expect, onTestFinished, test } from "vitest";
import { startEtcd } from "../../../src/etcd/index.ts";
import { open } from "../../../src/index.ts";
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
