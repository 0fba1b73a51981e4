import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Etcd, startEtcd } from "../../../../src/services/etcd/index.ts";
import { EtcdClient } from "../client.ts";
import { Peer } from "../peer.ts";

describe("a user", () => {
  /** With the user ann, who may read from a to e, and write c. */
  function peer(): Peer {
    const made = new Peer();
    for (const name of ["root", "ann"]) made.apply("UserAdd", { name, hashedPassword: "x" });
    made.apply("RoleAdd", { name: "reader" });
    const permissions = [
      { permType: "READ", key: "a", range_end: "c" },
      { permType: "READ", key: "c", range_end: "e" },
      { permType: "WRITE", key: "c", range_end: "" },
    ] as const;
    for (const perm of permissions) made.apply("RoleGrantPermission", { name: "reader", perm });
    made.apply("UserGrantRole", { user: "ann", role: "reader" });
    expect(() => made.apply("AuthEnable", {})).toThrow("etcdserver: root user does not have root role");
    made.apply("UserGrantRole", { user: "root", role: "root" });
    made.apply("AuthEnable", {});
    made.restart();
    return made;
  }

  const DENIED = "etcdserver: permission denied";

  it("reads what the ranges of its roles hold together", () => {
    const cluster = peer();
    expect(() => cluster.query("Range", { key: "b", range_end: "d" }, "ann")).not.toThrow();
    expect(() => cluster.query("Range", { key: "b", range_end: "f" }, "ann")).toThrow(DENIED);
    expect(() => cluster.query("Range", { key: "e" }, "ann")).toThrow(DENIED);
    expect(() => cluster.query("Range", { key: "a", range_end: "\0" }, "root")).not.toThrow();
  });

  it("writes only what it may write, in a transaction within another too", () => {
    const cluster = peer();
    expect(() => cluster.apply("Put", { key: "c" }, "ann")).not.toThrow();
    expect(() => cluster.apply("Put", { key: "a" }, "ann")).toThrow(DENIED);
    const success = [{ request_txn: { failure: [{ request_put: { key: "a" } }] } }];
    expect(() => cluster.apply("Txn", { success }, "ann")).toThrow(DENIED);
    cluster.apply("LeaseGrant", { ID: 1n, TTL: 5 }, "ann");
    cluster.apply("Put", { key: "z", lease: 1n }, "root");
    expect(() => cluster.apply("LeaseRevoke", { ID: 1n }, "ann")).toThrow(DENIED);
  });

  it("is needed for everything, and root for what is about users", () => {
    const cluster = peer();
    expect(() => cluster.query("Range", { key: "a" })).toThrow("etcdserver: user name is empty");
    expect(() => cluster.apply("UserAdd", { name: "bob" }, "ann")).toThrow(DENIED);
    expect(cluster.query("UserGet", { name: "ann" }, "ann").roles).toEqual(["reader"]);
    expect(() => cluster.query("UserGet", { name: "root" }, "ann")).toThrow(DENIED);
    expect(() => cluster.apply("UserDelete", { name: "root" }, "root")).toThrow("invalid auth management");
    cluster.apply("RoleDelete", { role: "reader" }, "root");
    expect(cluster.query("UserGet", { name: "ann" }, "root").roles).toEqual([]);
  });
});

describe("a client with a password", () => {
  let etcd: Etcd;
  const clients: EtcdClient[] = [];
  const connect = (token?: string) => {
    const client = new EtcdClient(etcd.hosts[0] ?? "", token === undefined ? {} : { token });
    clients.push(client);
    return client;
  };
  beforeAll(async () => {
    etcd = await startEtcd({ peers: 1 });
  });
  afterAll(async () => {
    for (const client of clients) client.close();
    await etcd.stop();
  });

  it("logs in, and is refused after its password has changed", async () => {
    const anonymous = connect();
    const login = (password: string) => anonymous.call("Auth", "Authenticate", { name: "root", password });
    await expect(login("1")).rejects.toMatchObject({ code: 9, details: "etcdserver: authentication is not enabled" });
    await anonymous.call("Auth", "UserAdd", { name: "root", password: "1" });
    await anonymous.call("Auth", "UserGrantRole", { user: "root", role: "root" });
    await anonymous.call("Auth", "AuthEnable");
    await expect(anonymous.get("a")).rejects.toMatchObject({ code: 3, details: "etcdserver: user name is empty" });
    await expect(login("2")).rejects.toMatchObject({ details: expect.stringContaining("authentication failed") });

    const { token } = await login("1");
    const root = connect(token);
    expect(await root.get("a")).toEqual([]);
    const watch = anonymous.stream("Watch", "Watch");
    watch.send({ create_request: { key: Buffer.from("a") } });
    expect(await watch.next()).toMatchObject({
      created: true,
      canceled: true,
      cancel_reason: "rpc error: code = InvalidArgument desc = etcdserver: user name is empty",
    });
    watch.end();

    await root.call("Auth", "UserChangePassword", { name: "root", password: "2" });
    await expect(root.get("a")).rejects.toMatchObject({ code: 16, details: "etcdserver: invalid auth token" });
    await connect((await login("2")).token).call("Auth", "AuthDisable");
    expect(await anonymous.get("a")).toEqual([]);
  });
});
