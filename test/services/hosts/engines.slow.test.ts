import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { Engine } from "../../../src/cluster/client/engine.ts";
import type { LaterWrites } from "../../../src/cluster/client/later-writes.ts";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { type Etcd, startEtcd } from "../../../src/services/etcd/index.ts";
import { Host } from "../../../src/services/hosts/host.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";
import { EtcdServers, hasEtcd } from "./etcd-servers.ts";

/** The tests share the servers, each with a prefix of its own. */
let ours: Etcd;
let real: EtcdServers;
let prefixes = 0;

beforeAll(async () => {
  ours = await startEtcd({ peers: 1 });
  return () => ours.stop();
});
beforeAll(async () => {
  if (!hasEtcd) return undefined;
  real = await EtcdServers.start();
  return () => real.stop();
});

/** Starts a state machine that is stopped after the test. @returns two ways to it, which may be the same. */
const ENGINES: Readonly<Record<string, () => Promise<readonly [Engine, Engine]>>> = {
  async "peers in this process"() {
    const supervisor = await Supervisor.start();
    onTestFinished(() => supervisor.stop());
    return [supervisor, supervisor];
  },
  "hosts that share flotilla's etcd": () => twoHosts(ours.hosts),
  ...(hasEtcd && { "hosts that share an etcd of three members": () => twoHosts(real.hosts) }),
};

async function twoHosts(hosts: readonly string[]): Promise<readonly [Host, Host]> {
  const prefix = `test${++prefixes}/`;
  const start = async (name: string) => {
    const host = await Host.start({ name, etcd: { hosts, prefix } });
    onTestFinished(() => host.stop());
    return host;
  };
  return [await start("one"), await start("two")];
}

describe.each(Object.entries(ENGINES))("a state machine of %s", (_name, start) => {
  it("applies commands once, in one order, and returns their results", async () => {
    const [one, other] = await start();
    const append = (cluster: Engine, value: string) =>
      cluster.propose<number>({ op: "append", key: "text", value }, PATIENT);
    const proposed = await Promise.all(Array.from({ length: 50 }, (_, at) => append(at % 2 === 0 ? one : other, "x")));
    expect(proposed.map(({ result }) => result).sort((a, b) => a - b)).toEqual(proposed.map((_, at) => at + 1));
    const order = [...proposed].sort((a, b) => a.index - b.index);
    expect(order.map(({ result }) => result)).toEqual(proposed.map((_, at) => at + 1));
    expect(await one.query({ op: "get", key: "text" }, PATIENT)).toBe("x".repeat(50));
  });

  it("shows in each query what was acknowledged to anybody before", async () => {
    const [one, other] = await start();
    for (let value = 1; value <= 20; value++) {
      await one.propose({ op: "put", key: "k", value }, PATIENT);
      expect(await other.query({ op: "get", key: "k" }, PATIENT)).toBe(value);
    }
    const { index } = await one.propose({ op: "put", key: "k", value: "last" });
    expect(await other.query({ op: "get", key: "k" }, { consistency: "local", minIndex: index })).toBe("last");
  });

  it("lets an idle client know the others' writes, so that a command without a reply is placed after them", async () => {
    const [one, other] = await start();
    const [busy, idle] = [one, other].map((engine) => engine.session().writes) as [LaterWrites, LaterWrites];
    // Clients of one process share what they have seen, and those of two processes do not.
    busy.stop();
    const { index } = await one.propose({ op: "put", key: "k", value: 1 }, PATIENT);
    const startOfWatch = () => {
      const { before, end } = idle.follow();
      idle.onSend({ channel: {}, firstId: 1, count: 1, isWithLeader: () => false });
      end();
      return before(Number.POSITIVE_INFINITY);
    };
    await expect.poll(startOfWatch, { timeout: 60_000 }).toBe(index);
  });

  it("applies the commands of a session in order", async () => {
    const [one, other] = await start();
    const sessions = [one.session(), other.session()];
    const texts = await Promise.all(
      sessions.map(async (session, at) => {
        await Promise.all(
          Array.from({ length: 100 }, (_, mark) =>
            session.propose({ op: "append", key: `k${at}`, value: `${mark},` }, PATIENT),
          ),
        );
        return session.query({ op: "get", key: `k${at}` });
      }),
    );
    const expected = Array.from({ length: 100 }, (_, mark) => `${mark},`).join("");
    expect(texts).toEqual([expected, expected]);
  });

  it("says what is wrong with a call", async () => {
    const [, cluster] = await start();
    await cluster.propose({ op: "put", key: "n", value: 1 }, PATIENT);
    expect(await raftError(cluster.propose({ op: "append", key: "n", value: "x" }))).toMatchObject({
      code: "ERR_MACHINE_THREW",
      outcome: "applied",
    });
    expect(await raftError(cluster.query({ op: "none" }))).toMatchObject({ code: "ERR_MACHINE_THREW" });
    const conditional = { op: "put", key: "n", value: 2, version: 0 };
    expect(await raftError(cluster.propose(conditional))).toMatchObject({ code: "ERR_INVALID_COMMAND" });
    const misspelt = { op: "set", key: "n", value: 2, verison: 0 };
    expect(await raftError(cluster.propose(misspelt))).toMatchObject({ code: "ERR_INVALID_OPTION" });
    expect(await raftError(cluster.query({ op: "keys", prefx: "n" }))).toMatchObject({ code: "ERR_INVALID_OPTION" });
    expect(await raftError(cluster.propose("x".repeat(2 << 20)))).toMatchObject({ code: "ERR_INVALID_COMMAND" });
    expect(await raftError(cluster.propose({ op: "get", key: "k" }, { timeoutMs: -1 }))).toMatchObject({
      code: "ERR_INVALID_OPTION",
    });
    expect(await raftError(cluster.propose({ op: "get", key: "k" }, { signal: AbortSignal.abort() }))).toMatchObject({
      code: "ERR_ABORTED",
    });
    expect(await raftError(cluster.query(1, { via: ["nobody"] }))).toMatchObject({ code: "ERR_UNKNOWN_PEER" });
  });

  it("serves key-value clients and their watches", async () => {
    const [one, other] = await start();
    const [writer, reader] = [new KvClient(one), new KvClient(other)];
    // From the beginning: what "now" is for a host that is late nobody knows.
    const watch = reader.watch({ prefix: "a", after: 0 });
    const first = watch.next();
    expect(await writer.put("b", 1, PATIENT)).toEqual({ ok: true, version: 1 });
    expect(await writer.put("a", { n: 1n }, PATIENT)).toEqual({ ok: true, version: 1 });
    expect(await reader.get("a", PATIENT)).toMatchObject({ value: { n: 1n }, version: 1 });
    expect((await first).value).toMatchObject({ key: "a", value: { n: 1n } });
    await watch.return();
  });

  it("removes an expired key without a call", async () => {
    const [one, other] = await start();
    await one.propose({ op: "put", key: "k", value: 1, ttlMs: 200 }, PATIENT);
    if (one !== other) await other.stop();
    await expect.poll(() => one.query({ op: "size" }, PATIENT), { timeout: 10_000 }).toBe(0);
  });

  it("reports events and metrics, and settles everything when it stops", async () => {
    const [cluster] = await start();
    const events = cluster.events();
    const metrics = await cluster.metrics();
    await cluster.propose({ op: "put", key: "k", value: 1 }, PATIENT);
    const counted = (await cluster.metrics()).find(({ name }) => name === "flotilla_proposals_total");
    expect(counted?.values).toContainEqual({ labels: { outcome: "ok" }, value: 1 });
    expect(metrics.map(({ name }) => name)).toContain("flotilla_propose_duration_seconds");
    const stopped = cluster.stop();
    expect(await raftError(cluster.propose({ op: "get", key: "k" }))).toMatchObject({ code: "ERR_STOPPED" });
    await stopped;
    const told = [];
    for await (const { type } of events) told.push(type);
    expect(told).toContain("down");
    expect(await raftError(cluster.query(1))).toMatchObject({ code: "ERR_STOPPED" });
    await cluster[Symbol.asyncDispose]();
  });
});
