import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { etcdMachine, startEtcd } from "../../../src/services/etcd/index.ts";
import { limitsOf } from "../../../src/services/etcd/limits.ts";
import type { EtcdCommand } from "../../../src/services/etcd/machine.ts";
import { Alarms } from "../../../src/services/etcd/member/alarms.ts";
import { AutoCompaction } from "../../../src/services/etcd/member/auto-compaction.ts";
import { Compactor } from "../../../src/services/etcd/member/compactor.ts";
import { withIdleTimeout } from "../../../src/services/etcd/member/idle-timeout.ts";
import { Member } from "../../../src/services/etcd/member/member.ts";
import { decode, encode } from "../../../src/services/etcd/proto/protobuf.ts";
import { Client, whole } from "../../../src/services/etcd/transport/call.ts";
import { startCluster } from "../../actors/fixtures/cluster.ts";
import { EtcdClient, type Reply } from "./client.ts";

const ALL = { key: "\0", range_end: "\0" };

async function startMember(): Promise<Member> {
  const supervisor = await startCluster({ peers: 1, machine: etcdMachine, durability: "process" });
  return new Member(
    supervisor,
    await supervisor.leader(),
    limitsOf(),
    new Alarms(),
    new Compactor(supervisor.session()),
  );
}

function connect(host: string): EtcdClient {
  const client = new EtcdClient(host);
  onTestFinished(() => client.close());
  return client;
}

describe("a compaction", () => {
  it("does not purge what a range that has begun still needs, and purges it afterwards", async () => {
    const member = await startMember();
    const value = Buffer.alloc(500_000);
    for (let at = 0; at < 10; at++) await member.propose("Put", encode("PutRequest", { key: `k${at}`, value }), null);
    const asked = { request: encode("RangeRequest", ALL), user: "", client: new Client(), hasRanges: true };
    const range = await member.read("Range", asked, "linearizable");
    expect(range).not.toBeInstanceOf(Uint8Array);
    await member.propose("DeleteRange", encode("DeleteRangeRequest", ALL), null);
    await member.compactor.compact(await member.revision());
    const size = async () => decode("StatusResponse", await member.query("Status", new Uint8Array(), null)).dbSize;
    expect(await size()).toBeGreaterThan(5_000_000);
    expect(decode("RangeResponse", await whole(range)).kvs).toHaveLength(10);
    await expect.poll(size, { timeout: 20_000 }).toBeLessThan(1_000);
  });

  it("by retention is retried after a failure, though the store is idle", async () => {
    const member = await startMember();
    for (let round = 0; round < 3; round++) await member.propose("Put", encode("PutRequest", { key: "k" }), null);
    vi.spyOn(member.compactor, "compact").mockRejectedValueOnce(new Error("no leader"));
    const compaction = new AutoCompaction(member.compactor, { ms: 10 }, Number.POSITIVE_INFINITY);
    onTestFinished(() => compaction.close());
    await expect.poll(async () => (await member.revisions()).compacted, { timeout: 20_000 }).toBe(4);
  });

  it("does not purge under a reader that begins at a lagging member", async () => {
    const supervisor = await startCluster({ peers: 3, machine: etcdMachine, durability: "process" });
    const leading = await supervisor.leader();
    const compactor = new Compactor(supervisor.session());
    const [leader, lagging] = [leading, supervisor.peer(leading.id === "p1" ? "p2" : "p1")].map(
      (peer) => new Member(supervisor, peer, limitsOf(), new Alarms(), compactor),
    ) as [Member, Member];
    const status = (member: Member) => member.query("Status", new Uint8Array(), null);
    for (let round = 0; round < 3; round++) await leader.propose("Put", encode("PutRequest", { key: "k" }), null);
    await status(lagging);
    await supervisor.faults.isolate(lagging.peer.id);
    await leader.propose("Compact", encode("CompactionRequest", { revision: 4 }), null);
    const purged = compactor.purge(4);
    const { current, compacted, release } = await lagging.holdHistory(new AbortController().signal);
    expect(compacted).toBe(-1);
    await supervisor.faults.heal();
    await purged;
    await status(lagging);
    const part = encode("VersionsPartRequest", { revision: current, compacted });
    expect(decode("VersionsPartResponse", await lagging.query("VersionsPart", part, null)).kvs).toHaveLength(3);
    release();
  });

  it("does not cancel a live watcher whose member gets the writes and the compaction at once", async () => {
    const etcd = await startEtcd({ peers: 3, durability: "process" });
    onTestFinished(() => etcd.stop());
    const { id } = await etcd.leader();
    const follower = id === "p1" ? "p2" : "p1";
    const client = connect(etcd.host(id));
    const watch = connect(etcd.host(follower)).stream("Watch", "Watch");
    watch.send({ create_request: { key: Buffer.from("k"), prev_kv: true } });
    await watch.next();
    await etcd.faults.isolate(follower);
    await client.put("k", "1");
    await client.put("k", "2");
    const { header } = await client.put("k", "3");
    await client.call("KV", "Compact", { revision: header.revision, physical: true });
    await etcd.faults.heal();
    const told: string[] = [];
    while (told.length < 3) {
      const { canceled, events } = await watch.next();
      expect(canceled).toBe(false);
      told.push(...events.map(({ kv, prev_kv }: Reply) => `${prev_kv?.value ?? ""}>${kv.value}`));
    }
    expect(told).toEqual([">1", "1>2", "2>3"]);
  });
});

it("notifies a watcher of the deletion of many keys in one response, and the others of what follows", async () => {
  const etcd = await startEtcd({ peers: 1, durability: "process", limits: { maxTxnOps: 5_000 } });
  onTestFinished(() => etcd.stop());
  const client = connect(etcd.hosts[0] ?? "");
  const value = Buffer.alloc(200);
  const success = Array.from({ length: 5_000 }, (_, at) => ({ request_put: { key: Buffer.from(`k${at}`), value } }));
  await client.call("KV", "Txn", { success });
  const prefix = { key: Buffer.from("k"), range_end: Buffer.from("l"), prev_kv: true };
  const watch = client.stream("Watch", "Watch");
  for (const create_request of [prefix, { key: Buffer.from("other") }]) {
    watch.send({ create_request });
    await watch.next();
  }
  expect((await client.call("KV", "DeleteRange", prefix)).prev_kvs).toHaveLength(5_000);
  const { events } = await watch.next();
  expect(events.filter(({ prev_kv }: Reply) => prev_kv.value.length === 200)).toHaveLength(5_000);
  await client.put("other", "1");
  expect(await watch.next()).toMatchObject({ watch_id: 1, events: [{}] });
});

it("a request on which the state machine fails does not fail those that came in with it", async () => {
  const member = await startMember();
  const put = (key: string) => member.propose("Put", encode("PutRequest", { key }), null);
  const broken = () => member.propose("NoSuchMethod" as EtcdCommand[0], new Uint8Array(), null);
  const outcomes = await Promise.allSettled([put("a"), broken(), put("b")]);
  expect(outcomes.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "fulfilled"]);
  const { kvs } = decode("RangeResponse", await member.query("Range", encode("RangeRequest", ALL), null));
  expect(kvs.map(({ key, mod_revision }) => `${key}@${mod_revision}`)).toEqual(["a@2", "b@3"]);
});

describe("a call whose work grows with the data", () => {
  const supervisor = {} as Supervisor;
  const endless = ({ signal }: { signal: AbortSignal }) =>
    new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));

  it("times out only by the time in which no peer is at work", async () => {
    const WORKING_LOOKS = 10;
    let looks = 0;
    const spy = vi.spyOn(Supervisor, "isWorking").mockImplementation(() => ++looks <= WORKING_LOOKS);
    onTestFinished(() => spy.mockRestore());
    await expect(withIdleTimeout(supervisor, undefined, endless)).rejects.toThrow("request timed out");
    expect(looks).toBe(50 + WORKING_LOOKS - 1);
  });

  it("ends when its client leaves", async () => {
    const client = new Client();
    const call = withIdleTimeout(supervisor, client.signal, endless);
    client.leave();
    await expect(call).rejects.toThrow("request canceled");
  });
});
