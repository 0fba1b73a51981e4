import { once } from "node:events";
import {
  Etcd3,
  EtcdAuthenticationFailedError,
  EtcdLeaseInvalidError,
  EtcdLockFailedError,
  EtcdPermissionDeniedError,
  EtcdRoleExistsError,
  EtcdRoleNotFoundError,
  EtcdRoleNotGrantedError,
  EtcdUserExistsError,
  EtcdUserNotFoundError,
} from "etcd3";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Etcd, startEtcd } from "../../../src/services/etcd/index.ts";

describe("the package etcd3", () => {
  let etcd: Etcd;
  let client: Etcd3;

  beforeAll(async () => {
    etcd = await startEtcd({ peers: 3 });
    client = new Etcd3({ hosts: [...etcd.hosts] });
  });

  afterAll(async () => {
    client.close();
    await etcd.stop();
  });

  it("puts, gets and deletes", async () => {
    await client.put("greeting").value("hello");
    expect(await client.get("greeting")).toBe("hello");
    expect(await client.getAll().prefix("gr").strings()).toEqual({ greeting: "hello" });
    await client.delete().key("greeting");
    expect(await client.get("greeting")).toBe(null);
  });

  it("sorts, counts and limits, in a namespace too", async () => {
    const space = client.namespace("sorted/");
    for (const [key, value] of Object.entries({ a: "3", b: "1", c: "2" })) await space.put(key).value(value);
    expect(await space.getAll().count()).toBe(3);
    expect(await space.getAll().sort("Value", "Ascend").keys()).toEqual(["b", "c", "a"]);
    expect(await space.getAll().sort("Key", "Descend").limit(2).keys()).toEqual(["c", "b"]);
    expect(await client.getAll().prefix("sorted/").keys()).toEqual(["sorted/a", "sorted/b", "sorted/c"]);
    const { deleted } = await space.delete().all();
    expect(deleted).toBe("3");
  });

  it("executes one branch of a transaction, and repeats one whose keys have changed", async () => {
    await client.put("t").value("1");
    const commit = () =>
      client.if("t", "Value", "==", "1").then(client.put("t").value("2")).else(client.get("t")).commit();
    expect((await commit()).succeeded).toBe(true);
    const { succeeded, responses } = await commit();
    expect(succeeded).toBe(false);
    expect(responses[0]?.response_range?.kvs[0]?.value.toString()).toBe("2");

    await client.put("n").value(0);
    const add = () =>
      client.stm({ retries: 100 }).transact(async (tx) => {
        await tx.put("n").value(Number(await tx.get("n")) + 1);
      });
    await Promise.all(Array.from({ length: 5 }, add));
    expect(await client.get("n").number()).toBe(5);
  });

  it("watches, also from a revision on", async () => {
    const watcher = await client.watch().prefix("w/").create();
    const put = once(watcher, "put");
    const { header } = await client.put("w/a").value("1");
    expect((await put)[0].value.toString()).toBe("1");
    await client.delete().key("w/a");
    await watcher.cancel();

    const late = client.watch().key("w/a").startRevision(header.revision).watcher();
    const [first] = await once(late, "data");
    expect(first.events.map(({ type }: { type: string }) => type)).toEqual(["Put", "Delete"]);
    await late.cancel();
  });

  it("keeps a lease, and learns that it was revoked", async () => {
    const lease = client.lease(100);
    await lease.put("leased").value("1");
    const ID = await lease.grant();
    expect((await client.get("leased").exec()).kvs[0]?.lease).toBe(ID);
    expect(await lease.keepaliveOnce()).toMatchObject({ ID, TTL: "100" });
    const lost = once(lease, "lost");
    await client.leaseClient.leaseRevoke({ ID });
    await expect(lease.keepaliveOnce()).rejects.toBeInstanceOf(EtcdLeaseInvalidError);
    expect((await lost)[0]).toBeInstanceOf(EtcdLeaseInvalidError);
    expect(await client.get("leased")).toBe(null);
  });

  it("locks, and elects one leader after the other", async () => {
    const lock = client.lock("door");
    await lock.acquire();
    await expect(client.lock("door").acquire()).rejects.toBeInstanceOf(EtcdLockFailedError);
    await lock.release();
    expect(await client.lock("door").do(() => "in")).toBe("in");

    const election = client.election("boss", 60);
    const ann = election.campaign("ann");
    await ann.wait();
    const bob = election.campaign("bob");
    // `wait` misses an election that came before its call.
    const bobLeads = bob.wait();
    const observer = await election.observe();
    expect(observer.leader()).toBe("ann");
    const next = once(observer, "change");
    await ann.resign();
    await bobLeads;
    await next;
    await expect.poll(() => election.leader()).toBe("bob");
    await observer.cancel();
    await bob.resign();
  });

  it("has its own errors for what concerns users", async () => {
    const role = client.role("reader");
    await role.create();
    await expect(role.create()).rejects.toBeInstanceOf(EtcdRoleExistsError);
    await expect(client.role("none").delete()).rejects.toBeInstanceOf(EtcdRoleNotFoundError);
    const grant = { permission: "Readwrite", range: client.range({ prefix: "open/" }) } as const;
    await role.grant(grant);
    expect(await role.permissions()).toMatchObject([grant]);

    const ann = await client.user("ann").create("secret");
    await expect(ann.create("secret")).rejects.toBeInstanceOf(EtcdUserExistsError);
    await expect(client.user("none").delete()).rejects.toBeInstanceOf(EtcdUserNotFoundError);
    await expect(ann.removeRole(role)).rejects.toBeInstanceOf(EtcdRoleNotGrantedError);
    await ann.addRole(role);
    expect(await ann.roles()).toMatchObject([{ name: "reader" }]);

    const root = await client.user("root").create("secret");
    await root.addRole("root");
    await client.auth.authEnable();
    const as = (username: string, password: string) =>
      new Etcd3({ hosts: [...etcd.hosts], auth: { username, password } });
    const [known, unknown, admin] = [as("ann", "secret"), as("ann", "wrong"), as("root", "secret")];
    try {
      await known.put("open/a").value("1");
      await expect(known.put("a").value("1").exec()).rejects.toBeInstanceOf(EtcdPermissionDeniedError);
      await expect(known.watch().key("a").create()).rejects.toBeInstanceOf(EtcdPermissionDeniedError);
      await expect(unknown.get("open/a").exec()).rejects.toBeInstanceOf(EtcdAuthenticationFailedError);
    } finally {
      await admin.auth.authDisable();
      for (const one of [known, unknown, admin]) one.close();
    }
  });
});
