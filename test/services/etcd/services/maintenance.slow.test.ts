import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { type Etcd, startEtcd } from "../../../../src/services/etcd/index.ts";
import { EtcdClient } from "../client.ts";

describe("etcd's service Maintenance", () => {
  let etcd: Etcd;
  let clients: EtcdClient[];

  async function start(options: Parameters<typeof startEtcd>[0]) {
    etcd = await startEtcd({ durability: "process", ...options });
    clients = etcd.hosts.map((host) => new EtcdClient(host));
    return clients[0] as EtcdClient;
  }
  beforeEach(() => {
    clients = [];
  });
  afterEach(async () => {
    for (const client of clients) client.close();
    await etcd.stop();
  });

  it("gives the same hash at all members, also while compacted versions are removed", async () => {
    const client = await start({ peers: 3 });
    // More than one request for a part of the hash reads.
    for (let round = 0; round < 25; round++) {
      const success = Array.from({ length: 100 }, (_, key) => ({
        request_put: { key: Buffer.from(`k${key}`), value: Buffer.from(`${round}`) },
      }));
      await client.call("KV", "Txn", { success });
    }
    const { header } = await client.call("KV", "DeleteRange", { key: Buffer.from("k0") });
    const { revision } = header;
    const hashes = async (at: number) => {
      const answers = await Promise.all(clients.map((one) => one.call("Maintenance", "HashKV", { revision: at })));
      return new Set(answers.map(({ hash }) => hash));
    };
    // Each member has to have come that far.
    for (const one of clients) await one.get("k1");
    const [all] = await hashes(revision);
    expect(await hashes(revision)).toEqual(new Set([all]));
    expect(await hashes(revision - 1)).not.toEqual(new Set([all]));
    await client.call("KV", "Compact", { revision });
    const [early] = await hashes(revision);
    await client.call("Maintenance", "Defragment");
    for (const one of clients) await one.get("k1");
    expect(await hashes(revision)).toEqual(new Set([early]));
    expect(early).not.toBe(all);
    await expect(hashes(revision - 1)).rejects.toMatchObject({ code: 11 });
  });

  it("refuses whatever needs space after a put that exceeds the quota, until the alarm is disarmed", async () => {
    const client = await start({ peers: 1, limits: { quotaBackendBytes: 1_000 } });
    // By JSON, in which the member's id is exact.
    const alarms = async (request: object = {}) => {
      const body = JSON.stringify(request);
      const response = await fetch(`${etcd.hosts[0]}/v3/maintenance/alarm`, { method: "POST", body });
      return ((await response.json()) as { alarms?: object[] }).alarms ?? [];
    };
    await client.put("a", "1");
    expect(await alarms()).toEqual([]);
    await expect(client.put("a", "x".repeat(2_000))).rejects.toMatchObject({ code: 8 });
    const [alarm] = await alarms();
    expect(alarm).toEqual({ memberID: expect.any(String), alarm: "NOSPACE" });
    await expect(client.put("a", "1")).rejects.toMatchObject({ code: 8 });
    expect(await client.get("a")).toEqual(["1"]);
    expect(await alarms({ action: "DEACTIVATE", ...alarm })).toEqual([alarm]);
    expect(await alarms()).toEqual([]);
    await client.put("a", "1");
  });

  it("has the alarms that clients set, at all members", async () => {
    const client = await start({ peers: 3 });
    const alarm = (action: string, kind: string) =>
      client.call("Maintenance", "Alarm", { action, alarm: kind }).then(({ alarms }) => alarms);
    const [raised] = await alarm("Activate", "Nospace");
    expect(raised).toEqual({ memberID: 0, alarm: "Nospace" });
    for (const one of clients) {
      await expect(one.put("a", "1")).rejects.toMatchObject({ details: "etcdserver: mvcc: database space exceeded" });
      await expect(one.call("Lease", "LeaseGrant", { TTL: 9 })).rejects.toMatchObject({ code: 8 });
      expect(await one.get("a")).toEqual([]);
    }
    await alarm("Activate", "Corrupt");
    await expect(client.get("a")).rejects.toMatchObject({ code: 15, details: "etcdserver: corrupt cluster" });
    expect(await alarm("Get", "None")).toHaveLength(2);
    expect(await alarm("Deactivate", "Corrupt")).toHaveLength(1);
    expect(await alarm("Deactivate", "Corrupt")).toEqual([]);
    expect(await alarm("Deactivate", "Nospace")).toEqual([raised]);
    await client.put("a", "1");
  });

  it("keeps as much history as configured", async () => {
    const client = await start({ peers: 1, keepHistory: { revisions: 5 } });
    const { header } = await client.put("a", "1");
    for (let value = 2; value <= 7; value++) await client.put("a", `${value}`);
    const old = () => client.get("a", { revision: header.revision }).catch(({ code }) => code);
    await expect.poll(old, { timeout: 10_000 }).toBe(11);
    expect(await client.get("a", { revision: header.revision + 1 })).toEqual(["2"]);
  });

  it("keeps the history of some time", async () => {
    const client = await start({ peers: 1, keepHistory: { ms: 200 } });
    const { header } = await client.put("a", "1");
    await client.put("a", "2");
    const old = () => client.get("a", { revision: header.revision }).catch(({ code }) => code);
    await expect.poll(old, { timeout: 10_000 }).toBe(11);
    expect(await client.get("a")).toEqual(["2"]);
  });

  it("says what to do instead of what is missing", async () => {
    const client = await start({ peers: 1 });
    await expect(client.call("Cluster", "MemberUpdate")).rejects.toMatchObject({
      code: 12,
      details: expect.stringMatching(/there are no peer URLs to update/),
    });
  });
});
