import { expect } from "vitest";
import { KvClient } from "../../../../src/cluster/kv/client.ts";
import {
  checkLinearizable,
  drawNemesis,
  History,
  type KeyValueInput,
  type KeyValueOutput,
  keyValueModel,
  LabError,
  runNemesis,
  type TestCluster,
} from "../../../../src/tools/testing/index.ts";

/** The options of the cluster that `exercise` needs. */
export const OPTIONS = { peers: ["a", "b", "c"], restart: { intensity: 1, periodMs: 600_000 } } as const;

const put = (value: number) => ({ op: "put", key: "k", value });
const GET = { op: "get", key: "k" };
const failure = (code: string) => ({ name: "RaftError", code });

/** Uses everything that both kinds of cluster offer, and stops the cluster. It holds whatever the timing is. */
export async function exercise(cluster: TestCluster): Promise<void> {
  await calls(cluster);
  await helpers(cluster);
  await peers(cluster);
  await faults(cluster);
  await nemesis(cluster);
  await restarts(cluster);
  await cluster.stop();
  await expect(cluster.propose(put(0))).rejects.toMatchObject(failure("ERR_STOPPED"));
  await expect(cluster.peer("a").crash()).rejects.toMatchObject(failure("ERR_STOPPED"));
  await expect(cluster.faults.heal()).rejects.toMatchObject(failure("ERR_STOPPED"));
  expect((await cluster.peer("b").status()).state).toBe("down");
}

async function calls(cluster: TestCluster): Promise<void> {
  const session = cluster.session();
  const { index } = await session.propose(put(1), { timeoutMs: 60_000 });
  expect(await cluster.query(GET)).toBe(1);
  expect(await session.query(GET, { consistency: "lease" })).toBe(1);
  expect(await cluster.peer("c").query(GET, { consistency: "local", minIndex: index })).toBe(1);
  await expect(session.propose({ op: "append", key: "k", value: "x" })).rejects.toMatchObject(
    failure("ERR_MACHINE_THREW"),
  );
  await expect(cluster.propose(() => {})).rejects.toMatchObject(failure("ERR_INVALID_COMMAND"));
  expect(() => cluster.peer("z")).toThrow('no peer is named "z"; there are a, b, c');
}

async function helpers(cluster: TestCluster): Promise<void> {
  const index = await cluster.one(put(2), 3, { retry: true });
  expect(await cluster.committed(index)).toMatchObject({ count: 3, command: put(2) });
  expect(await cluster.wait(index, 3)).toMatchObject({ count: 3 });
  expect(await cluster.appliedBy(put(2))).toHaveLength(3);
  expect(await cluster.checkTerms()).toBeGreaterThan(0);
  const { id } = await cluster.checkOneLeader();
  await cluster.crash(id);
  expect(await cluster.begin(id, put(3))).toBeUndefined();
  await cluster.one(put(3), 2, { retry: true });
  await cluster.restart(id);
  for (const peer of cluster.peers) await cluster.disconnect(peer.id);
  await cluster.checkNoLeader();
  await expect(cluster.checkTerms()).rejects.toThrow(LabError);
  for (const peer of cluster.peers) await cluster.connect(peer.id);
  await cluster.one(put(4), 3, { retry: true });
  expect(await cluster.rpcCount()).toBeGreaterThan(0);
  expect((await cluster.totals()).commands).toBeGreaterThanOrEqual(4);
}

async function peers(cluster: TestCluster): Promise<void> {
  const peer = await cluster.leader();
  const { incarnation, lastApplied } = await peer.status();
  const index = await peer.snapshot();
  expect(index).toBeGreaterThanOrEqual(lastApplied);
  expect(await peer.status()).toMatchObject({ id: peer.id, state: "up", snapshotIndex: index, isLearner: false });
  await peer.pause();
  expect((await peer.status()).state).toBe("paused");
  await peer.resume();
  await peer.stop();
  expect(await peer.status()).toMatchObject({ state: "down", role: "follower", leader: undefined, incarnation });
  for (const call of [() => peer.pause(), () => peer.snapshot(), () => peer.propose(put(0)), () => peer.query(GET)]) {
    await expect(call()).rejects.toMatchObject(failure("ERR_PEER_DOWN"));
  }
  await peer.start();
  expect(await peer.status()).toMatchObject({ state: "up", incarnation: incarnation + 1 });
  await cluster.one(put(5), 3, { retry: true });
}

async function faults(cluster: TestCluster): Promise<void> {
  const { faults } = cluster;
  await expect(faults.isolate("z")).rejects.toMatchObject(failure("ERR_UNKNOWN_PEER"));
  await expect(faults.all({ drop: 2 })).rejects.toMatchObject(failure("ERR_INVALID_OPTION"));
  await faults.client("shop", []);
  await expect(cluster.query(GET, { client: "shop", timeoutMs: 50 })).rejects.toThrow();
  await faults.partition(["a"]);
  while ((await cluster.peer("a").status()).role === "leader") await new Promise(setImmediate);
  await expect(cluster.peer("a").propose(put(0))).rejects.toMatchObject(failure("ERR_NOT_LEADER"));
  await faults.heal();
  await faults.link("a", "b", { delayMs: [1, 5], duplicate: 0.5 });
  await faults.labrpc({ unreliable: true });
  await cluster.one(put(6), 3, { retry: true });
  await faults.labrpc(undefined);
  await faults.heal();
}

async function nemesis(cluster: TestCluster): Promise<void> {
  const kv = new KvClient(cluster, { name: "shop" });
  await kv.put("ready", true, { timeoutMs: 60_000 });
  const changes = kv.watch({ key: "n", after: kv.lastSeen });
  const first = changes.next();
  const history = new History<KeyValueInput, KeyValueOutput>();
  const steps = drawNemesis({ seed: 1, peers: OPTIONS.peers, clients: ["shop"], forMs: 500, gapMs: [20, 80] }).filter(
    ({ fault }) => fault.kind !== "crash",
  );
  const session = cluster.session({ client: "shop" });
  const patient = { timeoutMs: 60_000 };
  const work = async () => {
    for (let count = 0; count < 5; count++) {
      const command = { op: "put", key: "n", value: `${count}` } as const;
      await history.record(1, command, async () => (await session.propose<KeyValueOutput>(command, patient)).result);
      await history.record(1, { op: "get", key: "n" }, () => session.query({ op: "get", key: "n" }, patient));
    }
  };
  await Promise.all([runNemesis(cluster, steps), work()]);
  expect(await checkLinearizable(history, keyValueModel)).toMatchObject({ verdict: "ok" });
  expect((await first).value).toMatchObject({ key: "n", value: "0" });
  await changes.return();
}

async function restarts(cluster: TestCluster): Promise<void> {
  const peer = cluster.peer("a");
  await peer.crash();
  await cluster.one(put(7), 3, { retry: true });
  await peer.crash();
  await expect.poll(async () => (await peer.status()).state).toBe("given-up");
}
