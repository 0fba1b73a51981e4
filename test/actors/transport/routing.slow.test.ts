import { MessageChannel, receiveMessageOnPort } from "node:worker_threads";
import { expect, it, onTestFinished } from "vitest";
import { createLinks, LinkTable } from "../../../src/actors/transport/link-memory.ts";
import { ThreadLinks } from "../../../src/actors/transport/outbox.ts";
import { KvClient } from "../../../src/kv.ts";
import { parseHostOptions } from "../../../src/services/hosts/options.ts";
import { simulateCluster, spawnCluster } from "../../../src/tools/testing/index.ts";

const routing = "supervisor";

it.each([true, false])("with relaysAll %s, an open link posts its packets to the supervisor, or none", (relaysAll) => {
  const roster = ["a", "b"].map((id, position) => ({ id, position, serial: position + 1 }));
  const memory = createLinks(roster.length);
  const table = new LinkTable(memory, roster);
  table.setReceiver(table.link("a", "b"), 1);
  table.setReceiver(table.link("b", "a"), 1);
  const { port1: port, port2: supervisor } = new MessageChannel();
  onTestFinished(() => port.close());
  const wakeups = new Int32Array(new SharedArrayBuffer(4_096));
  const links = new ThreadLinks({ memory, roster, id: "a", incarnation: 1, port, wakeups, now: () => 0, relaysAll });
  const messages = [{ type: "TimeoutNow", term: 1 }] as const;
  links.send([{ from: "a", to: "b", fromIncarnation: 1, toIncarnation: 1, isQuiet: false, messages }]);
  expect(receiveMessageOnPort(supervisor) !== undefined).toBe(relaysAll);
  expect(links.reachesMajority(["a", "b"], () => true)).toBe(true);
});

it.each([spawnCluster, simulateCluster])("%o survives a crash, and sends the peer a snapshot", async (start) => {
  await using cluster = await (start as typeof spawnCluster)({ routing });
  const kv = new KvClient(cluster);
  const old = await cluster.checkOneLeader();
  await old.crash();
  for (let at = 0; at < 20; at++) await kv.put(`key ${at}`, "x".repeat(100_000), { timeoutMs: 30_000 });
  await cluster.faults.heal();
  await old.start();
  await cluster.one({ op: "put", key: "last", value: 1 }, 3, { retry: true });
  expect(await old.query({ op: "size" }, { consistency: "local" })).toBe(21);
  expect((await cluster.health()).status).not.toBe("failing");
});

it("a new peer gets a snapshot, and takes the place of the leader", async () => {
  await using cluster = await spawnCluster({ routing, snapshotEvery: 10 });
  const kv = new KvClient(cluster);
  await Promise.all(Array.from({ length: 300 }, (_, at) => kv.put(`key ${at}`, "x".repeat(10_000))));
  await cluster.snapshot();
  const added = await cluster.addPeer();
  await cluster.removePeer(await cluster.checkOneLeader());
  await cluster.one({ op: "put", key: "last", value: 1 }, 3, { retry: true });
  expect(await added.query({ op: "size" }, { consistency: "local" })).toBe(301);
  expect((await cluster.counters()).byType.InstallSnapshot).toBeGreaterThan(0);
});

it("is no fault: reads use the lease, an idle cluster sleeps, and each message counts once", async () => {
  await using cluster = await spawnCluster({ routing, quiesce: true, electionMs: [500, 1_000] });
  await cluster.one({ op: "put", key: "a", value: 1 }, 3, { retry: true });
  await cluster.faults.heal();
  const before = await cluster.counters();
  for (let read = 0; read < 2_000; read++) await cluster.query({ op: "size" }, { consistency: "lease" });
  expect((await cluster.counters()).rpcs - before.rpcs).toBeLessThan(2_000);
  expect(await cluster.health()).toMatchObject({ status: "ok", problems: [] });

  const arrived = () => cluster.links().reduce((sum, { byType }) => sum + byType.AppendEntries, 0);
  const seen = new Set<number>();
  const isAsleep = () => seen.size === seen.add(arrived()).size;
  await expect.poll(isAsleep, { interval: 500, timeout: 30_000 }).toBe(true);
  const lost = cluster.links().reduce((sum, link) => sum + link.lost, 0);
  const surplus = async () => (await cluster.counters()).byType.AppendEntries - arrived();
  expect(await surplus()).toBeLessThanOrEqual(lost);
  expect(cluster.links().filter(({ fault }) => fault !== "none")).toEqual([]);
});

it("hosts refuse the option, and clusters another value", async () => {
  const etcd = { hosts: "http://127.0.0.1:2379", prefix: "a/" };
  expect(() => parseHostOptions({ etcd, routing })).toThrow("routing");
  await expect(spawnCluster({ routing: "relay" as never })).rejects.toThrow('expected "direct" or "supervisor"');
});
