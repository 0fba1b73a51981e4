import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { FairQueue } from "../../../../src/services/etcd/auth/fair-queue.ts";
import { Passwords } from "../../../../src/services/etcd/auth/passwords.ts";
import { Tokens } from "../../../../src/services/etcd/auth/tokens.ts";
import { type Etcd, startEtcd } from "../../../../src/services/etcd/index.ts";
import { limitsOf } from "../../../../src/services/etcd/limits.ts";
import type { Member } from "../../../../src/services/etcd/member/member.ts";
import type { Fields, MethodName, RequestOf } from "../../../../src/services/etcd/proto/messages.ts";
import { encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { type AuthShared, authService } from "../../../../src/services/etcd/services/auth.ts";
import { Listings } from "../../../../src/services/etcd/services/listings.ts";
import { INVALID_TOKEN } from "../../../../src/services/etcd/store/access.ts";
import { isWithin } from "../../../../src/services/etcd/store/key-index.ts";
import { RangeSet } from "../../../../src/services/etcd/store/range-set.ts";
import { Client } from "../../../../src/services/etcd/transport/call.ts";
import { byGrpc, type Rpc } from "../callers.ts";
import { Peer } from "../peer.ts";

/** The password "secret", hashed by Go's bcrypt, which etcd uses. */
const BCRYPT = "$2a$04$dffqm.7M9A4WWwIREdqAc.AiU6aZ/gOfnLbW3VrK3zElrApnJlUb.";
const FAILED = "authentication failed, invalid user ID or password";

function enabled(): Peer {
  const peer = new Peer();
  for (const name of ["root", "ann"]) peer.apply("UserAdd", { name, hashedPassword: "old" });
  peer.apply("UserGrantRole", { user: "root", role: "root" });
  peer.apply("AuthEnable", {});
  return peer;
}

describe("the state machine", () => {
  it("replays what earlier versions have allowed", () => {
    const peer = enabled();
    peer.apply("Put", { key: "a" }, "root");
    peer.apply("LeaseGrant", { ID: 1n, TTL: 5 });
    peer.apply("LeaseRevoke", { ID: 1n });
    peer.apply("Compact", { revision: 2 });
    peer.apply("RoleAdd", { name: "r" }, "root");
    peer.apply("RoleGrantPermission", { name: "r" }, "root");
    peer.apply("RoleGrantPermission", { name: "r", perm: { key: "b", range_end: "a" } }, "root");
    expect(peer.query("RoleGet", { role: "r" }, "root").perm).toHaveLength(1);
    // Peers that replay different parts of an old log must agree on it.
    expect(peer.query("AuthStatus", {}).authRevision).toBe(1);
  });

  it("refuses a certificate with a name that is too long, and applies the rest of the batch", () => {
    const request = encode("PutRequest", { key: "a" });
    const results = enabled().applyTogether([
      ["Put", request, "é".repeat(600)],
      ["Put", request, "root"],
    ]);
    expect(results).toEqual(["etcdserver: permission denied", [2, expect.anything()]]);
  });

  it("applies each change of a role to the next request", () => {
    const peer = enabled();
    const put = () => peer.apply("Put", { key: "a" }, "ann");
    const permit = () =>
      peer.apply("RoleGrantPermission", { name: "r", perm: { permType: "WRITE", key: "a" } }, "root");
    const grant = () => peer.apply("UserGrantRole", { user: "ann", role: "r" }, "root");
    peer.apply("RoleAdd", { name: "r" }, "root");
    grant();
    for (const [allow, forbid] of [
      [permit, () => peer.apply("RoleRevokePermission", { role: "r", key: "a" }, "root")],
      [permit, () => peer.apply("UserRevokeRole", { name: "ann", role: "r" }, "root")],
      [grant, () => peer.apply("RoleDelete", { role: "r" }, "root")],
      [
        () => peer.apply("UserGrantRole", { user: "ann", role: "root" }, "root"),
        () => peer.apply("UserDelete", { name: "ann" }, "root"),
      ],
    ] as const) {
      expect(put).toThrow("permission denied");
      allow();
      put();
      forbid();
    }
    expect(put).toThrow("permission denied");
  });

  it("lists the keys of a lease to a reader, and lets a writer renew it", () => {
    const peer = enabled();
    peer.apply("LeaseGrant", { ID: 1n, TTL: 5 });
    peer.apply("Put", { key: "a", lease: 1n }, "root");
    peer.apply("RoleAdd", { name: "r" }, "root");
    peer.apply("UserGrantRole", { user: "ann", role: "r" }, "root");
    const list = () => peer.query("LeaseTimeToLive", { ID: 1n, keys: true }, "ann");
    const renew = () => peer.query("LeaseKeepAlive", { ID: 1n }, "ann");
    for (const [permType, allowed, refused] of [
      ["READ", list, renew],
      ["WRITE", renew, list],
    ] as const) {
      peer.apply("RoleGrantPermission", { name: "r", perm: { permType, key: "a" } }, "root");
      allowed();
      expect(refused).toThrow("permission denied");
    }
  });
});

it("covers a range exactly when each of its keys is in some permission", async () => {
  const letters = [..."abcdef"];
  const range = fc.record({ key: fc.constantFrom(...letters), range_end: fc.constantFrom("", "\0", ...letters) });
  const keys = letters.flatMap((letter) => [letter, `${letter}\0`]);
  const property = fc.property(fc.array(range, { maxLength: 5 }), range, (ranges, asked) => {
    const expected = keys.every((key) => !isWithin(key, asked) || ranges.some((one) => isWithin(key, one)));
    return new RangeSet(ranges).covers(asked) === expected;
  });
  await fc.assert(property, { seed: 1, numRuns: 2_000 });
});

it("keeps the latest 100,000 tokens", () => {
  const [tokens, limits] = [new Tokens(), limitsOf()];
  const [first, second] = Array.from({ length: 100_001 }, () => tokens.add("ann", limits));
  expect(tokens.userOf({ token: first })).toBe(INVALID_TOKEN);
  expect(tokens.userOf({ authorization: `Bearer ${second}` })).toBe("ann");
});

describe("hashing", () => {
  it("serves users in rotation, and drops from the longest subqueue", () => {
    const queue = new FairQueue<string>(5);
    for (const item of ["a1", "a2", "a3", "a4", "a5"]) queue.add("a", item);
    expect(queue.add("b", "b1")).toBe("a1");
    queue.delete("a", "a3");
    expect(Array.from({ length: 5 }, () => queue.take())).toEqual(["a2", "b1", "a5", "a4", undefined]);
  });

  it("makes bcrypt hashes, and refuses a password that one would not cover", async () => {
    const passwords = new Passwords();
    onTestFinished(() => passwords.close());
    const { signal } = new Client();
    const longest = "é".repeat(36);
    const stored = await passwords.hash(longest, signal);
    expect(stored).toMatch(/^\$2b\$10\$/);
    expect(await passwords.verify("ann", longest, stored, signal)).toBe(true);
    await expect(passwords.hash(`${longest}a`, signal)).rejects.toThrow("the password has 73 bytes");
  });

  it("bounds its queue, drops abandoned jobs, and ends at close", async () => {
    const passwords = new Passwords();
    onTestFinished(() => passwords.close());
    const { signal } = new Client();
    const stored = await passwords.hash("pw", signal);
    const clients = Array.from({ length: 1_030 }, () => new Client());
    const flood = clients.map((client, at) =>
      passwords.verify("ann", `${at}`, stored, client.signal).catch(({ code }) => code),
    );
    expect(await passwords.verify("bob", "pw", stored, signal)).toBe(true);
    for (const client of clients) client.leave();
    const outcomes = await Promise.all(flood);
    expect(outcomes.filter((code) => code === "RESOURCE_EXHAUSTED")).toHaveLength(6);
    expect(outcomes.filter((code) => code === "CANCELLED").length).toBeGreaterThan(1_020);

    const pending = Promise.allSettled([1, 2, 3].map(() => passwords.hash("pw", new Client().signal)));
    await passwords.close();
    expect((await pending).at(-1)).toMatchObject({ reason: { message: "etcdserver: server stopped" } });
    await expect(passwords.hash("pw", signal)).rejects.toThrow("server stopped");
  });

  /** The service on a state machine, with this in place of the hashing thread. */
  function serviceOf(peer: Peer, passwords: object) {
    const member = {
      query: async (method: string, _: Uint8Array, user: string | null) =>
        method === "Authorize"
          ? peer.query("Authorize", { root: true }, user ?? "root")
          : encode("AuthenticateResponse", peer.query("Authenticate", { name: "ann" })),
    };
    return authService(member as unknown as Member, { tokens: new Tokens(), passwords } as AuthShared, new Listings());
  }

  it.each(["UserAdd", "UserChangePassword"])("does not begin before %s is allowed", async (method) => {
    const service = serviceOf(enabled(), { hash: () => expect.unreachable() });
    const request = encode("AuthUserAddRequest", { name: "ann", password: "pw" });
    await expect(service[method]?.(request, "ann", new Client())).rejects.toThrow("permission denied");
  });

  it("gives no token for a password that was changed meanwhile", async () => {
    const peer = enabled();
    const verify = async (_: string, password: string, stored: string) => {
      peer.apply("UserChangePassword", { name: "ann", hashedPassword: "new" }, "root");
      return password === stored;
    };
    const request = encode("AuthenticateRequest", { name: "ann", password: "old" });
    await expect(serviceOf(peer, { verify })["Authenticate"]?.(request, "", new Client())).rejects.toThrow(FAILED);
  });
});

describe("a server", () => {
  let etcd: Etcd;
  let token: string | undefined;
  const call = <Name extends MethodName>(rpc: Rpc<Name>, request: Fields<RequestOf<Name>>) =>
    byGrpc(etcd.hosts[0] ?? "", rpc, request, token);
  const login = async (name: string, password: string) => (await call("Auth/Authenticate", { name, password })).error;
  const revision = async () => Number((await call("Auth/AuthStatus", {})).response.authRevision);
  beforeAll(async () => {
    etcd = await startEtcd({ peers: 1, durability: "process" });
  });
  afterAll(() => etcd.stop());

  it("counts the changes of users and roles, and stops anonymous renewals as soon as auth is enabled", async () => {
    expect(await revision()).toBe(1);
    await call("Auth/UserAdd", { name: "root", password: "pw" });
    for (const _ of [1, 2]) await call("Auth/UserGrantRole", { user: "root", role: "root" });
    await call("Lease/LeaseGrant", { ID: 1n, TTL: 600 });
    expect((await call("Lease/LeaseKeepAlive", { ID: 1n })).response.TTL).toBe("600");
    await call("Auth/AuthEnable", {});
    expect((await call("Lease/LeaseKeepAlive", { ID: 1n })).error).toContain("user name is empty");
    expect(await revision()).toBe(3);
    token = (await call("Auth/Authenticate", { name: "root", password: "pw" })).response.token;
  });

  it("takes bcrypt hashes up to a cost of 14", async () => {
    const change = async (hashedPassword: string) =>
      (await call("Auth/UserChangePassword", { name: "ann", hashedPassword })).error;
    await call("Auth/UserAdd", { name: "ann", hashedPassword: btoa(BCRYPT) });
    expect(await login("ann", "secret")).toBeUndefined();
    expect(await login("ann", "")).toContain(FAILED);
    expect(await change(btoa(BCRYPT.replace("$04$", "$31$")))).toContain("has cost 31, and the limit is 14");
    expect(await change("?")).toContain("UNKNOWN: auth: authentication failed");
    expect(await change(btoa("no hash"))).toBeUndefined();
    expect(await login("ann", "secret")).toContain(FAILED);
    expect(await change(btoa(BCRYPT))).toBeUndefined();
    expect(await login("ann", "secret")).toBeUndefined();
  });

  it("refuses every use of a name that is too long", async () => {
    const name = "é".repeat(600);
    const outcomes = await Promise.all([
      call("Auth/UserAdd", { name }),
      call("Auth/UserGet", { name }),
      call("Auth/UserDelete", { name }),
      call("Auth/UserChangePassword", { name }),
      call("Auth/UserGrantRole", { user: name, role: "root" }),
      call("Auth/UserGrantRole", { user: "root", role: name }),
      call("Auth/UserRevokeRole", { name, role: "root" }),
      call("Auth/RoleAdd", { name }),
      call("Auth/RoleGet", { role: name }),
      call("Auth/RoleDelete", { role: name }),
      call("Auth/RoleGrantPermission", { name, perm: { key: "a" } }),
      call("Auth/RoleRevokePermission", { role: name }),
    ]);
    for (const { error } of outcomes) expect(error).toMatch(/^INVALID_ARGUMENT: the name .* has 1200 bytes/);
    expect(await login(name, "pw")).toContain(FAILED);
    expect((await call("Auth/RoleAdd", { name: "r".repeat(1_199) })).error).toBeUndefined();
  });

  it("never lets a no_password user log in", async () => {
    await call("Auth/UserAdd", { name: "cert", password: "pw", options: { no_password: true } });
    expect((await call("Auth/UserChangePassword", { name: "cert", password: "pw" })).error).toBeUndefined();
    expect(await login("cert", "pw")).toBe(
      "UNKNOWN: auth: authentication failed, password was given for no password user",
    );
  });

  it("refuses a permission that is missing or invalid, and shows that of root", async () => {
    await call("Auth/RoleAdd", { name: "root" });
    const grant = async (perm?: Fields<"Permission">) =>
      (await call("Auth/RoleGrantPermission", { name: "root", perm })).error;
    expect(await grant()).toBe("INVALID_ARGUMENT: etcdserver: permission not given");
    for (const perm of [{}, { range_end: "\0" }, { key: "a", range_end: "a" }, { key: "b", range_end: "a" }]) {
      expect(await grant(perm)).toBe("INVALID_ARGUMENT: etcdserver: invalid auth management");
    }
    expect(await grant({ key: "b", range_end: "\0" })).toBeUndefined();
    const { perm } = (await call("Auth/RoleGet", { role: "root" })).response;
    expect(perm).toEqual([{ permType: "READWRITE", range_end: btoa("\0") }]);
  });
});
