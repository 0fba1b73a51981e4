import { setTimeout as delay, setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { Session } from "../../../../src/cluster/client/session.ts";
import { Tokens } from "../../../../src/services/etcd/auth/tokens.ts";
import type { EtcdCommand, EtcdQuery } from "../../../../src/services/etcd/machine.ts";
import { Alarms } from "../../../../src/services/etcd/member/alarms.ts";
import { Lessor } from "../../../../src/services/etcd/member/lessor.ts";
import type { Member } from "../../../../src/services/etcd/member/member.ts";
import { Renewals } from "../../../../src/services/etcd/member/renewals.ts";
import { TimerWheel } from "../../../../src/services/etcd/member/timer-wheel.ts";
import { decode, encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { keepAliveMethod } from "../../../../src/services/etcd/services/lease.ts";
import { Listings } from "../../../../src/services/etcd/services/listings.ts";
import { maintenanceService } from "../../../../src/services/etcd/services/maintenance.ts";
import { Client, type RpcCall } from "../../../../src/services/etcd/transport/call.ts";
import { Peer } from "../peer.ts";

const EMPTY = new Uint8Array();
const PATIENCE = { timeout: 60_000 };

/** A lessor on a state machine, the counts of its requests, and the leader that it finds. */
function lessorOf(peer: Peer) {
  const counts = { queries: 0, revoking: 0, mostRevoking: 0 };
  const revokedAt = new Map<bigint, number>();
  const leader = { term: Promise.resolve(1), asked: 0 };
  const session = {
    async query([, request]: EtcdQuery) {
      counts.queries++;
      return [0, encode("LeasesPartResponse", peer.query("LeasesPart", decode("LeasesPartRequest", request)))];
    },
    async propose([, request]: EtcdCommand) {
      revokedAt.set(decode("LeaseRevokeRequest", request).ID, performance.now());
      counts.mostRevoking = Math.max(counts.mostRevoking, ++counts.revoking);
      await nextTurn();
      counts.revoking--;
      peer.apply("LeaseRevoke", decode("LeaseRevokeRequest", request));
    },
  };
  const lessor = new Lessor(session as unknown as Session, () => {
    leader.asked++;
    return leader.term;
  });
  onTestFinished(() => lessor.close());
  /** @returns a time before the grant. */
  const grant = (ID: bigint, TTL: number) => {
    const at = performance.now();
    peer.apply("LeaseGrant", { ID, TTL });
    lessor.add(ID, TTL);
    return at;
  };
  /** Begins an outage. @returns a function that ends it, with a leader of the given term. */
  const loseLeader = () => {
    const { promise, resolve } = Promise.withResolvers<number>();
    leader.term = promise;
    return resolve;
  };
  return { lessor, counts, revokedAt, leader, grant, loseLeader };
}

describe("the lessor", () => {
  it("keeps timing a lease that is granted again before the result of its revocation arrives", async () => {
    const { lessor, grant, counts } = lessorOf(new Peer());
    grant(1n, 600);
    const revoked = lessor.revoke(1n);
    expect(counts.revoking).toBe(1);
    lessor.add(1n, 300);
    await revoked;
    expect(lessor.left(1n)).toBeGreaterThan(200);
    expect(lessor.renew(1n)).toBeUndefined();
  });

  it("loads leases in pages, and revokes a bounded number at a time", async () => {
    const peer = new Peer();
    for (let ID = -2_500n; ID < 2_500n; ID++) peer.apply("LeaseGrant", { ID: ID || 9_999n, TTL: ID === -1n ? 600 : 1 });
    const { lessor, counts } = lessorOf(peer);
    const last = BigInt.asUintN(64, -1n);
    await vi.waitUntil(() => peer.query("LeaseLeases", {}).leases.length === 1, PATIENCE);
    expect(counts).toMatchObject({ queries: 3, mostRevoking: 128 });
    expect(lessor.left(last)).toBeGreaterThan(0);
    await lessor.revoke(-1n);
    expect(lessor.left(last)).toBeUndefined();
  });

  it("revokes no lease before its TTL has passed since its grant or renewal, wherever between two ticks those fall", async () => {
    const { lessor, revokedAt, grant } = lessorOf(new Peer());
    const since = new Map<bigint, number>();
    for (let ID = 1n; ID <= 20n; ID++) {
      since.set(ID, grant(ID, 1));
      await delay(13);
      const renewedAt = performance.now();
      if (ID % 2n === 0n && lessor.renew(ID) !== undefined) since.set(ID, renewedAt);
    }
    await vi.waitUntil(() => revokedAt.size === since.size, PATIENCE);
    expect([...since].filter(([ID, at]) => (revokedAt.get(ID) ?? 0) < at + 1_000)).toEqual([]);
  });

  it("revokes nothing without a leader, and a new leader gives each lease its full TTL", async () => {
    const { counts, revokedAt, leader, grant, loseLeader } = lessorOf(new Peer());
    await vi.waitUntil(() => counts.queries === 1, PATIENCE);
    const elect = loseLeader();
    grant(1n, 1);
    // Nothing announces this outage, so the lessor notices it when the lease is due.
    await vi.waitUntil(() => leader.asked === 2, PATIENCE);
    expect(revokedAt.size).toBe(0);
    const electedAt = performance.now();
    elect(2);
    await vi.waitUntil(() => revokedAt.size === 1, PATIENCE);
    expect(revokedAt.get(1n)).toBeGreaterThanOrEqual(electedAt + 1_000);
  });

  it("does not count an outage after which the same leader continues", async () => {
    const { lessor, counts, revokedAt, grant, loseLeader } = lessorOf(new Peer());
    await vi.waitUntil(() => counts.queries === 1, PATIENCE);
    const resume = loseLeader();
    lessor.suspectOutage();
    grant(1n, 1);
    await delay(1_100);
    const resumedAt = performance.now();
    resume(1);
    await vi.waitUntil(() => revokedAt.size === 1, PATIENCE);
    expect(revokedAt.get(1n)).toBeGreaterThanOrEqual(resumedAt + 800);
  });

  it.each([
    ["counts a slow confirmation of the same leader", 2, 0],
    ["gives back the time of a long outage that no event reports", 5, 1],
  ])("%s", async (_, waitedSeconds, left) => {
    const { lessor, counts, revokedAt, leader, grant, loseLeader } = lessorOf(new Peer());
    await vi.waitUntil(() => counts.queries === 1, PATIENCE);
    const confirm = loseLeader();
    grant(1n, 2);
    grant(2n, 600);
    await lessor.keepDuring(3n, Promise.resolve(0));
    await vi.waitUntil(() => (lessor.left(2n) ?? 0) < 600 - waitedSeconds, PATIENCE);
    expect([leader.asked, revokedAt.size]).toEqual([2, 0]);
    grant(3n, 600);
    confirm(1);
    await nextTurn();
    expect([lessor.left(1n), lessor.left(3n)]).toEqual([left, 599]);
  });

  it.each([
    ["lets a renewal win that arrived before the deadline", false, 1],
    ["does not wait for a renewal at a member that is cut off", true, 0],
  ])("%s", async (_, isCutOff, TTL) => {
    const { lessor, counts, revokedAt, grant } = lessorOf(new Peer());
    await vi.waitUntil(() => counts.queries === 1, PATIENCE);
    grant(1n, 1);
    grant(2n, 1);
    const answer = Promise.withResolvers<void>();
    const query = async (method: string) => {
      await answer.promise;
      return method === "Revocations" ? EMPTY : encode("LeaseKeepAliveResponse", { TTL: revokedAt.has(1n) ? 0 : 1 });
    };
    const renewal = new Renewals({ query, isCutOff } as unknown as Member, lessor).renewViaLeader(1n, "");
    await vi.waitUntil(() => lessor.left(2n) === undefined, PATIENCE);
    answer.resolve();
    expect(await renewal).toBe(TTL);
  });

  it("revokes a lease whose renewal has failed, and waits for none that is late", async () => {
    const { lessor, revokedAt, grant } = lessorOf(new Peer());
    grant(1n, 1);
    const answer = Promise.withResolvers<number>();
    const renewal = lessor.keepDuring(1n, answer.promise);
    grant(2n, 1);
    await vi.waitUntil(() => revokedAt.has(2n), PATIENCE);
    lessor.keepDuring(1n, new Promise(() => {}));
    answer.reject(new Error("permission denied"));
    await expect(renewal).rejects.toThrow("permission denied");
    await vi.waitUntil(() => revokedAt.has(1n), PATIENCE);
  });

  it("lets an idle cluster sleep until a lease is due", async () => {
    const { counts, leader, grant } = lessorOf(new Peer());
    grant(1n, 600);
    await vi.waitUntil(() => counts.queries === 1, PATIENCE);
    await delay(350);
    expect(leader.asked).toBe(1);
  });

  it("has a timer wheel that returns each item once, and never early", () => {
    const wheel = new TimerWheel<string>(10);
    for (const [item, at] of Object.entries({ a: 11, b: 12, c: 13, d: 14, e: 1e12 })) wheel.set(item, at);
    expect([wheel.hasDue(10), wheel.take(10), wheel.hasDue(20), wheel.take(20)]).toEqual([false, undefined, true, "a"]);
    expect(wheel.hasDue(20)).toBe(true);
    wheel.delete("b");
    wheel.set("c", 5);
    expect([wheel.take(20), wheel.take(20), wheel.take(30), wheel.take(99)]).toEqual(["d", undefined, "c", undefined]);
  });
});

it("answers keepalives in order, and only while the client reads", async () => {
  const { lessor } = lessorOf(new Peer());
  lessor.add(1n, 600);
  const query = (method: string) => nextTurn(method === "Revocations" ? EMPTY : encode("LeaseKeepAliveResponse", {}));
  const member = { query, header: () => EMPTY } as unknown as Member;
  const sent: bigint[] = [];
  let drain = () => {};
  const drained = new Promise<void>((resolve) => {
    drain = resolve;
  });
  const call = {
    headers: {},
    isCongested: false,
    drained: () => drained,
    send: (bytes: Uint8Array) => sent.push(decode("LeaseKeepAliveResponse", bytes).ID),
  };
  const receiver = keepAliveMethod(member, lessor, new Tokens())(call as unknown as RpcCall);
  const renew = (ID: bigint) => receiver.onMessage(encode("LeaseKeepAliveRequest", { ID }));
  await renew(1n);
  await Promise.all([renew(2n), renew(1n)]);
  call.isCongested = true;
  const held = renew(1n);
  await nextTurn();
  expect(sent).toEqual([1n, 2n, 1n]);
  drain();
  await held;
  expect(sent).toHaveLength(4);
});

it("builds four listings at a time, and none for a client that has gone or does not read", async () => {
  const listings = new Listings();
  let active = 0;
  let most = 0;
  const build = async () => {
    most = Math.max(most, ++active);
    await nextTurn();
    active--;
    return EMPTY;
  };
  const never = vi.fn(build);
  for (let count = 0; count < 10; count++) {
    // It stops reading while its request waits for a slot.
    const stalled = new Client();
    stalled.drained = vi.fn(() => new Promise<void>(() => {})).mockResolvedValueOnce();
    listings.build(stalled, never);
  }
  await Promise.all(Array.from({ length: 20 }, () => listings.build(new Client(), build)));
  const gone = new Client();
  gone.leave();
  await expect(listings.build(gone, never)).rejects.toThrow("request canceled");
  expect(most).toBe(4);
  expect(never).not.toHaveBeenCalled();
});

describe("maintenance", () => {
  const serviceOf = (query: (name: string) => Promise<Uint8Array>) =>
    maintenanceService(
      {
        query,
        alarms: new Alarms(),
        header: () => EMPTY,
        revision: async () => 1,
        holdHistory: async () => ({ current: 1, compacted: -1, touch() {}, release() {} }),
      } as unknown as Member,
      {} as never,
    );

  it.each(["Hash", "HashKV"])("stops %s when the client has gone", async (method) => {
    const client = new Client();
    const query = vi.fn(async (name: string) => {
      if (name === "HashPart") client.leave();
      return encode("HashPartResponse", { next: query.mock.calls.length < 5 ? "more" : "" });
    }) as ReturnType<typeof vi.fn<(name: string) => Promise<Uint8Array>>>;
    await expect(serviceOf(query)[method]?.(EMPTY, "", client)).rejects.toThrow("request canceled");
    expect(query.mock.calls.map(([name]) => name)).toEqual(["Authorize", "HashPart"]);
  });

  it("refuses unknown alarms, and too many", async () => {
    const service = serviceOf(async () => EMPTY);
    const alarm = async (bytes: Uint8Array) => service["Alarm"]?.(bytes, "", new Client());
    await expect(alarm(Uint8Array.of(8, 7))).rejects.toThrow("unknown alarm action 7");
    await expect(alarm(Uint8Array.of(8, 1, 24, 9))).rejects.toThrow("unknown alarm type 9");
    const raise = (memberID: bigint) =>
      alarm(encode("AlarmRequest", { action: "ACTIVATE", alarm: "NOSPACE", memberID }));
    for (let ID = 0n; ID < 1_000n; ID++) await raise(ID);
    await raise(1n);
    await expect(raise(1_000n)).rejects.toThrow("there are 1000 NOSPACE alarms already");
  });
});
