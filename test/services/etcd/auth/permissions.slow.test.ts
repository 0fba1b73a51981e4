import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Etcd, startEtcd } from "../../../../src/services/etcd/index.ts";
import type { Fields, MethodName, RequestOf } from "../../../../src/services/etcd/proto/messages.ts";
import { byGrpc, byJson, type Outcome, type Rpc } from "../callers.ts";

const OK = "ok";
const EMPTY = "INVALID_ARGUMENT: etcdserver: user name is empty";
const STALE = "UNAUTHENTICATED: etcdserver: invalid auth token";
const DENIED = "PERMISSION_DENIED: etcdserver: permission denied";

/** "outsider" has no role. "owner" may read and write the keys that begin with "k". */
const CALLERS = ["anonymous", "stale", "outsider", "owner", "root"] as const;

/** What each of the callers gets. */
const NEEDS = {
  nothing: [OK, OK, OK, OK, OK],
  noStaleToken: [OK, STALE, OK, OK, OK],
  user: [EMPTY, STALE, OK, OK, OK],
  keys: [EMPTY, STALE, DENIED, OK, OK],
  root: [EMPTY, STALE, DENIED, DENIED, OK],
} as const;

let etcd: Etcd;
const tokens = new Map([["stale", "expired"]]);

async function asRoot<Name extends MethodName>(rpc: Rpc<Name>, request: Fields<RequestOf<Name>>) {
  const { response, error } = await byGrpc(etcd.hosts[0] ?? "", rpc, request, tokens.get("root"));
  expect(error).toBeUndefined();
  return response;
}

let count = 0;
const fresh = () => `k${++count}`;

/** A new lease with a key that the owner may write. */
async function leased(): Promise<bigint> {
  const ID = BigInt(++count);
  await asRoot("Lease/LeaseGrant", { ID, TTL: 600 });
  await asRoot("KV/Put", { key: fresh(), lease: ID });
  return ID;
}

async function leading() {
  const [name, lease] = [fresh(), await leased()];
  const { leader } = await asRoot("Election/Campaign", { name, lease });
  return { name, lease, key: atob(leader.key), rev: Number(leader.rev) };
}

/** A new user with a new role of the same name, which may read "x". */
async function account(): Promise<string> {
  const name = fresh();
  await asRoot("Auth/UserAdd", { name, options: { no_password: true } });
  await asRoot("Auth/RoleAdd", { name });
  await asRoot("Auth/RoleGrantPermission", { name, perm: { key: "x" } });
  await asRoot("Auth/UserGrantRole", { user: name, role: name });
  return name;
}

/** @param path of the JSON gateway; "" if it has none. */
function row<Name extends MethodName>(
  rpc: Rpc<Name>,
  path: string,
  needs: keyof typeof NEEDS,
  request: () => Fields<RequestOf<NoInfer<Name>>> | Promise<Fields<RequestOf<NoInfer<Name>>>>,
) {
  return { rpc: rpc as Rpc, path, needs, request: request as () => object | Promise<object> };
}

const none = () => ({});

const TABLE = [
  row("KV/Range", "kv/range", "keys", () => ({ key: "k" })),
  row("KV/Put", "kv/put", "keys", () => ({ key: "k" })),
  row("KV/DeleteRange", "kv/deleterange", "keys", () => ({ key: "k" })),
  row("KV/Txn", "kv/txn", "keys", () => ({ failure: [{ request_txn: { success: [{ request_put: { key: "k" } }] } }] })),
  row("KV/Txn", "kv/txn", "noStaleToken", none),
  row("KV/Compact", "kv/compaction", "root", async () => ({
    revision: Number((await asRoot("KV/Put", { key: "k" })).header.revision),
  })),
  row("Watch/Watch", "watch", "keys", () => ({ create_request: { key: "k" } })),
  row("Lease/LeaseGrant", "lease/grant", "user", () => ({ TTL: 600 })),
  row("Lease/LeaseRevoke", "lease/revoke", "keys", async () => ({ ID: await leased() })),
  row("Lease/LeaseRevoke", "lease/revoke", "user", async () => ({
    ID: BigInt((await asRoot("Lease/LeaseGrant", { TTL: 600 })).ID),
  })),
  row("Lease/LeaseKeepAlive", "lease/keepalive", "keys", async () => ({ ID: await leased() })),
  row("Lease/LeaseKeepAlive", "lease/keepalive", "user", () => ({ ID: 1n << 40n })),
  row("Lease/LeaseTimeToLive", "lease/timetolive", "user", async () => ({ ID: await leased() })),
  row("Lease/LeaseTimeToLive", "lease/timetolive", "keys", async () => ({ ID: await leased(), keys: true })),
  row("Lease/LeaseLeases", "lease/leases", "keys", () => leased().then(none)),
  row("Cluster/MemberList", "cluster/member/list", "user", none),
  row("Maintenance/Status", "maintenance/status", "user", none),
  row("Maintenance/Alarm", "maintenance/alarm", "user", none),
  row("Maintenance/Alarm", "maintenance/alarm", "root", () => ({ action: "ACTIVATE" as const })),
  row("Maintenance/Alarm", "maintenance/alarm", "root", () => ({ action: "DEACTIVATE" as const })),
  row("Maintenance/Defragment", "maintenance/defragment", "root", none),
  row("Maintenance/Hash", "", "root", none),
  row("Maintenance/HashKV", "maintenance/hash", "root", none),
  row("Maintenance/Snapshot", "maintenance/snapshot", "root", none),
  row("Lock/Lock", "lock/lock", "keys", () => ({ name: fresh() })),
  row("Lock/Unlock", "lock/unlock", "keys", () => ({ key: "k" })),
  row("Election/Campaign", "election/campaign", "keys", () => ({ name: fresh() })),
  row("Election/Proclaim", "election/proclaim", "keys", async () => ({ leader: await leading() })),
  row("Election/Leader", "election/leader", "keys", leading),
  row("Election/Observe", "election/observe", "keys", leading),
  row("Election/Resign", "election/resign", "keys", async () => ({ leader: await leading() })),
  row("Auth/Authenticate", "auth/authenticate", "nothing", () => ({ name: "owner", password: "pw" })),
  row("Auth/AuthStatus", "auth/status", "noStaleToken", none),
  row("Auth/AuthEnable", "auth/enable", "root", none),
  row("Auth/UserAdd", "auth/user/add", "root", () => ({ name: fresh(), password: "pw" })),
  row("Auth/UserGet", "auth/user/get", "keys", () => ({ name: "owner" })),
  row("Auth/UserList", "auth/user/list", "root", none),
  row("Auth/UserDelete", "auth/user/delete", "root", async () => ({ name: await account() })),
  row("Auth/UserChangePassword", "auth/user/changepw", "root", async () => ({ name: await account(), password: "x" })),
  row("Auth/UserGrantRole", "auth/user/grant", "root", async () => ({ user: await account(), role: "owner" })),
  row("Auth/UserRevokeRole", "auth/user/revoke", "root", () => account().then((name) => ({ name, role: name }))),
  row("Auth/RoleAdd", "auth/role/add", "root", () => ({ name: fresh() })),
  row("Auth/RoleGet", "auth/role/get", "keys", () => ({ role: "owner" })),
  row("Auth/RoleList", "auth/role/list", "root", none),
  row("Auth/RoleDelete", "auth/role/delete", "root", async () => ({ role: await account() })),
  row("Auth/RoleGrantPermission", "auth/role/grant", "root", async () => ({
    name: await account(),
    perm: { key: "y" },
  })),
  row("Auth/RoleRevokePermission", "auth/role/revoke", "root", async () => ({ role: await account(), key: "x" })),
  // It must be the last.
  row("Auth/AuthDisable", "auth/disable", "root", none),
];

/** A watcher is refused in a response, whose reason has the status as Go prints it. */
function verdictOf({ response, error }: Outcome): string {
  const [, code, text] = /^rpc error: code = (\w+) desc = (.*)/.exec(response?.cancel_reason ?? "") ?? [];
  return code === undefined ? (error ?? OK) : `${code.replace(/\B[A-Z]/g, "_$&").toUpperCase()}: ${text}`;
}

describe.each(["gRPC", "JSON"])("with auth enabled, by %s", (transport) => {
  beforeAll(async () => {
    etcd = await startEtcd({ peers: 1, durability: "process" });
    const names = ["outsider", "owner", "root"];
    for (const name of names) await asRoot("Auth/UserAdd", { name, password: "pw" });
    await asRoot("Auth/RoleAdd", { name: "owner" });
    await asRoot("Auth/RoleGrantPermission", {
      name: "owner",
      perm: { permType: "READWRITE", key: "k", range_end: "l" },
    });
    for (const user of ["owner", "root"]) await asRoot("Auth/UserGrantRole", { user, role: user });
    await asRoot("Auth/AuthEnable", {});
    for (const name of names) tokens.set(name, (await asRoot("Auth/Authenticate", { name, password: "pw" })).token);
  });
  afterAll(() => etcd.stop());

  const rows = TABLE.filter(({ path }) => transport === "gRPC" || path !== "");
  const call = async ({ rpc, path, request }: (typeof TABLE)[number], caller: string) => {
    const [host = "", token] = [etcd.hosts[0], tokens.get(caller)];
    const fields = await request();
    return verdictOf(
      await (transport === "gRPC" ? byGrpc(host, rpc, fields, token) : byJson(host, path, rpc, fields, token)),
    );
  };

  it.each(rows)("$rpc needs $needs", async (one) => {
    const verdicts: string[] = [];
    for (const caller of CALLERS) verdicts.push(await call(one, caller));
    expect(verdicts).toEqual(NEEDS[one.needs]);
  });

  it("ignores a stale token once auth is disabled", async () => {
    for (const one of rows.filter(({ rpc }) => !/AuthEnable|Authenticate/.test(rpc))) {
      expect([one.rpc, await call(one, "stale")]).toEqual([one.rpc, OK]);
    }
  });
});
