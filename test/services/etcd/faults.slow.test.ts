import { setTimeout as delay } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { type Etcd, serveEtcd, startEtcd } from "../../../src/services/etcd/index.ts";
import {
  checkLinearizable,
  drawNemesis,
  explain,
  History,
  type KeyValueInput,
  keyValueModel,
  runNemesis,
} from "../../../src/tools/testing/index.ts";
import { EtcdClient } from "./client.ts";

describe("an etcd with faults", () => {
  let etcd: Etcd;
  let clients: EtcdClient[];
  const at = (peer: string): EtcdClient => {
    const client = clients[etcd.supervisor.peers.findIndex(({ id }) => id === peer)];
    if (client === undefined) throw new Error(`there is no peer ${peer}`);
    return client;
  };
  /** The leader, and one that is not. */
  const roles = async () => {
    const leader = (await etcd.leader()).id;
    const follower = etcd.supervisor.peers.find(({ id }) => id !== leader)?.id ?? "";
    return { leader, follower };
  };

  beforeEach(async () => {
    etcd = await startEtcd({ peers: 3 });
    clients = etcd.hosts.map((host) => new EtcdClient(host));
  });
  afterEach(async () => {
    for (const client of clients) client.close();
    await etcd.stop();
  });

  it("applies each put once when the leader crashes meanwhile", async () => {
    const { leader, follower } = await roles();
    const client = at(follower);
    const puts = Array.from({ length: 300 }, (_, number) => client.put("k", String(number)));
    await etcd.supervisor.peer(leader).crash();
    await Promise.all(puts);
    const { kvs } = await client.call("KV", "Range", { key: Buffer.from("k") });
    expect(kvs[0].version).toBe(300);
  });

  it("keeps a member that is cut off from the others, and lets its clients read what it had", async () => {
    const { follower, leader } = await roles();
    await at(follower).put("a", "1");
    const watch = at(follower).stream("Watch", "Watch");
    watch.send({ create_request: { key: Buffer.from("a") } });
    await watch.next();
    await etcd.faults.isolate(follower);
    const late = at(follower).put("a", "2");
    await at(leader).put("a", "3");
    expect(await at(follower).get("a", { serializable: true })).toEqual(["1"]);
    expect(await at(leader).get("a")).toEqual(["3"]);
    await etcd.faults.heal();
    await late;
    expect(await at(follower).get("a")).toEqual(["2"]);
    const values: string[] = [];
    while (values.length < 2) {
      const { events } = await watch.next();
      values.push(...events.map(({ kv }: { kv: { value: Buffer } }) => kv.value.toString()));
    }
    expect(values).toEqual(["3", "2"]);
    watch.end();
  });

  it("renews leases at each member, unless it is cut off or the lease was revoked", async () => {
    const { follower, leader } = await roles();
    const { ID } = await at(leader).call("Lease", "LeaseGrant", { TTL: 60 });
    const renewals = at(follower).stream("Lease", "LeaseKeepAlive");
    const renew = async (): Promise<number> => {
      renewals.send({ ID });
      return (await renewals.next()).TTL;
    };
    for (let time = 0; time < 3; time++) expect(await renew()).toBe(60);

    await etcd.faults.isolate(follower);
    // Until then it may still take the leader for granted.
    await delay(150);
    let isRenewed = false;
    const late = renew().finally(() => {
      isRenewed = true;
    });
    await delay(200);
    expect(isRenewed).toBe(false);
    await etcd.faults.heal();
    expect(await late).toBe(60);

    await at(leader).call("Lease", "LeaseRevoke", { ID });
    expect(await renew()).toBe(0);
    renewals.end();
  });

  it("soon renews no lease that was revoked where it could not see that", async () => {
    const others = await serveEtcd(etcd.supervisor);
    const other = new EtcdClient(others.hosts[0] ?? "");
    const { ID } = await other.call("Lease", "LeaseGrant", { TTL: 60 });
    const renewals = other.stream("Lease", "LeaseKeepAlive");
    renewals.send({ ID });
    expect((await renewals.next()).TTL).toBe(60);
    await clients[0]?.call("Lease", "LeaseRevoke", { ID });
    await vi.waitFor(async () => {
      renewals.send({ ID });
      expect((await renewals.next()).TTL).toBe(0);
    }, 5_000);
    renewals.end();
    other.close();
    await others.stop();
  });

  it("answers what may be old at a member that was cut off right after a put there", async () => {
    const { follower } = await roles();
    for (let round = 0; round < 4; round++) {
      await at(follower).put("a", "1");
      await etcd.faults.isolate(follower);
      expect((await at(follower).get("a", { serializable: true })).length).toBeLessThan(2);
      await etcd.faults.heal();
    }
  });

  it("notifies a client that needs a leader that there is none", async () => {
    const { follower } = await roles();
    const client = new EtcdClient(etcd.host(follower), { hasleader: "true" });
    clients.push(client);
    // It knows its leader when it has answered.
    await at(follower).get("a");
    const watch = client.stream("Watch", "Watch");
    watch.send({ create_request: { key: Buffer.from("a") } });
    expect(await watch.next()).toMatchObject({ created: true });
    await etcd.faults.isolate(follower);
    expect(await watch.next()).toMatchObject({ code: 14, details: "etcdserver: no leader" });
    await expect(client.put("a", "1")).rejects.toMatchObject({ code: 14, details: "etcdserver: no leader" });
  });

  it("refuses connections to a member that is down, until it is up again", async () => {
    const { follower, leader } = await roles();
    await at(follower).put("a", "1");
    await etcd.supervisor.peer(follower).stop();
    await expect(at(follower).get("a")).rejects.toMatchObject({ code: 14 });
    expect(await at(leader).get("a")).toEqual(["1"]);
    await etcd.supervisor.peer(follower).start();
    await expect.poll(() => at(follower).get("a"), { timeout: 10_000 }).toEqual(["1"]);
  });

  /** Whether a call is answered while a paused peer should keep it waiting. */
  const isAnswered = (call: Promise<unknown>) =>
    Promise.race([
      call.then(
        () => true,
        () => true,
      ),
      new Promise((resolve) => setTimeout(resolve, 300, false)),
    ]);

  it("answers nothing at the port of a paused member, whatever heals meanwhile", async () => {
    const { follower, leader } = await roles();
    await at(follower).put("a", "1");
    await etcd.faults.isolate(follower);
    await etcd.supervisor.peer(follower).pause();
    await etcd.faults.heal();
    const late = at(follower).put("a", "2");
    // One that changes nothing between the peers.
    await etcd.faults.heal();
    const health = fetch(`${etcd.host(follower)}/health`);
    expect(await isAnswered(Promise.race([late, health]))).toBe(false);
    expect(await at(leader).get("a")).toEqual(["1"]);
    await etcd.supervisor.peer(follower).resume();
    await late;
    // The member may be checking for its leader at that moment, and report that.
    expect((await health).headers.get("content-type")).toBe("application/json");
    expect(await at(leader).get("a")).toEqual(["2"]);
  });

  it("loses what has waited at a paused member when that crashes, and serves again after the restart", async () => {
    const { follower, leader } = await roles();
    await at(follower).put("a", "1");
    await etcd.supervisor.peer(follower).pause();
    const lost = at(follower).put("a", "2");
    expect(await isAnswered(lost)).toBe(false);
    await etcd.supervisor.peer(follower).crash();
    await expect(lost).rejects.toMatchObject({ code: 14 });
    await expect.poll(() => at(follower).get("a"), { timeout: 10_000 }).toEqual(["1"]);
    await at(follower).put("a", "3");
    expect(await at(leader).get("a")).toEqual(["3"]);
  });

  it("keeps clients from a member that goes on", async () => {
    const { leader, follower } = await roles();
    etcd.setReachable(leader, false);
    await expect(at(leader).get("a")).rejects.toMatchObject({ code: 14 });
    await at(follower).put("a", "1");
    expect((await etcd.leader()).id).toBe(leader);
    etcd.setReachable(leader, true);
    await expect.poll(() => at(leader).get("a"), { timeout: 10_000 }).toEqual(["1"]);
  });

  it("expires a lease after its time, or at once for a test", async () => {
    const [client] = clients as [EtcdClient];
    const grant = async (TTL: number) => (await client.call("Lease", "LeaseGrant", { TTL })).ID as number;
    const [short, long] = [await grant(1), await grant(600)];
    await client.put("short", "1", { lease: short });
    await client.put("long", "1", { lease: long });
    await expect.poll(() => client.get("short"), { timeout: 10_000 }).toEqual([]);
    expect(await client.get("long")).toEqual(["1"]);
    await etcd.expire(long);
    expect(await client.get("long")).toEqual([]);
    await expect(etcd.expire(long)).rejects.toThrow("etcdserver: requested lease not found");
  });

  it("keeps a lease through a loss of the quorum, and then gives it its full TTL", async () => {
    const { leader } = await roles();
    const client = at(leader);
    const watch = client.stream("Watch", "Watch");
    watch.send({ create_request: { key: Buffer.from("a"), filters: [0] } });
    await watch.next();
    const { ID } = await client.call("Lease", "LeaseGrant", { TTL: 3 });
    const renewals = client.stream("Lease", "LeaseKeepAlive");
    const renewing = setInterval(() => renewals.send({ ID }), 200);
    await client.put("a", "1", { lease: ID });
    const others = etcd.supervisor.peers.filter(({ id }) => id !== leader);
    const { currentTerm } = await etcd.supervisor.peer(leader).status();
    await Promise.all(others.map((peer) => peer.stop())).finally(() => clearInterval(renewing));
    await delay(3_500);
    await expect.poll(async () => (await etcd.supervisor.peer(leader).status()).role).not.toBe("leader");
    const restartedAt = performance.now();
    await Promise.all(others.map((peer) => peer.start()));
    expect(await watch.next()).toMatchObject({ events: [{ type: "Delete" }] });
    expect(performance.now() - restartedAt).toBeGreaterThanOrEqual(3_000);
    expect((await (await etcd.leader()).status()).currentTerm).toBeGreaterThan(currentTerm);
    for (const stream of [watch, renewals]) stream.end();
  });

  it("shares the leases' times, the alarms and the tokens between its servers, until the last one stops", async () => {
    const second = await serveEtcd(etcd.supervisor);
    const [one, other] = [clients[0] as EtcdClient, new EtcdClient(second.hosts[0] ?? "")];
    clients.push(other);
    const { ID } = await one.call("Lease", "LeaseGrant", { TTL: 600 });
    const left = async (client: EtcdClient) => (await client.call("Lease", "LeaseTimeToLive", { ID })).TTL;
    // A server that did not time the lease would report its full TTL.
    await expect.poll(() => left(other)).toBeLessThan(599);
    await one.call("Maintenance", "Alarm", { action: 1, alarm: 1, memberID: 1 });
    await expect(other.put("a", "1")).rejects.toMatchObject({ code: 8 });
    await one.call("Maintenance", "Alarm", { action: 2, alarm: 1, memberID: 1 });

    await one.call("Auth", "UserAdd", { name: "root", password: "old" });
    await one.call("Auth", "UserGrantRole", { user: "root", role: "root" });
    const short = await other.call("Lease", "LeaseGrant", { TTL: 1 });
    await one.call("Auth", "AuthEnable");
    const { token } = await other.call("Auth", "Authenticate", { name: "root", password: "old" });
    const root = new EtcdClient(etcd.hosts[0] ?? "", { token });
    clients.push(root);
    await second.stop();
    await expect.poll(async () => (await root.call("Lease", "LeaseTimeToLive", { ID: short.ID })).TTL).toBe(-1);
  });

  it.each(["stopped", "partitioned"])(
    "compacts to the latest revision, also twice, with its first member %s",
    async (how) => {
      const [first = "", second = ""] = etcd.supervisor.peers.map(({ id }) => id);
      await etcd.supervisor.transferLeadership(second);
      await (how === "stopped" ? etcd.supervisor.peer(first).stop() : etcd.faults.isolate(first));
      const client = at(second);
      const { header } = await client.put("a", "1");
      await client.put("a", "2");
      await Promise.all([etcd.compact(), etcd.compact()]);
      await expect(client.get("a", { revision: header.revision })).rejects.toMatchObject({ code: 11 });
      expect(await client.get("a")).toEqual(["2"]);
    },
  );

  it("brings a member that was down for long up to date with a snapshot", async () => {
    const behind = await startEtcd({ peers: 3, snapshotEvery: 50 });
    const { id } = await behind.leader();
    const peer = behind.supervisor.peers.find((other) => other.id !== id);
    const [client, late] = [id, peer?.id ?? ""].map((name) => new EtcdClient(behind.host(name))) as [
      EtcdClient,
      EtcdClient,
    ];
    try {
      await peer?.stop();
      const keys = Array.from({ length: 500 }, (_, number) => `k${number}`);
      for (let at = 0; at < keys.length; at += 5) {
        await Promise.all(keys.slice(at, at + 5).map((key) => client.put(key, key)));
      }
      await peer?.start();
      const read = () => late.get("k", { range_end: Buffer.from("l") });
      await expect.poll(read, { timeout: 20_000 }).toEqual(keys.toSorted());
      const { snapshotIndex } = (await peer?.status()) ?? { snapshotIndex: 0 };
      expect(snapshotIndex).toBeGreaterThan(0);
    } finally {
      client.close();
      late.close();
      await behind.stop();
    }
  });

  it("gives its clients linearizable histories under all kinds of faults", async () => {
    const history = new History<KeyValueInput, unknown>();
    const over = new AbortController();
    const work = async (client: EtcdClient, name: string) => {
      for (let turn = 0; !over.signal.aborted; turn++) {
        const key = `k${turn % 3}`;
        const input: KeyValueInput = turn % 2 === 0 ? { op: "put", key, value: `${name}${turn}` } : { op: "get", key };
        const ask = async () => {
          if (input.op === "put") await client.put(key, String(input.value));
          else return (await client.get(key))[0] ?? null;
          return undefined;
        };
        await history.record(name, input, ask).catch(() => new Promise((resolve) => setTimeout(resolve, 20)));
      }
    };
    const workers = [...clients, ...clients].map((client, number) => work(client, `c${number} `));
    const peers = etcd.supervisor.peers.map(({ id }) => id);
    await runNemesis(etcd.supervisor, drawNemesis({ seed: 30, peers, forMs: 5_000 }));
    over.abort();
    await Promise.all(workers);
    const result = await checkLinearizable(history, keyValueModel);
    const violations = result.verdict === "illegal" ? result.violations : [];
    expect(violations.map((violation) => explain(violation, keyValueModel))).toEqual([]);
    expect(result.verdict).toBe("ok");
  });
});
