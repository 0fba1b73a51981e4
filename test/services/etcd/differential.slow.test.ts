import { expect, onTestFinished, test } from "vitest";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { isSoak, seeds } from "../../built/seed.ts";
import { EtcdServers, hasEtcd } from "../hosts/etcd-servers.ts";
import { Comparison, call, catchUp } from "./differential/comparison.ts";
import { Connection } from "./differential/connection.ts";
import { Dice } from "./differential/dice.ts";

/*
 * Random requests get the same answers from three members of ours as from etcd, apart from differential/differences.ts.
 * In a failure, "expected" is etcd's answer. For more seeds:
 *
 *     FLOTILLA_TEST_SEED=1-50 npx vitest run test/services/etcd/differential.slow.test.ts
 */
const SEEDS = seeds(1);
/** 500 steps include large requests, a crash and watchers. */
const STEPS = isSoak() ? 1_200 : 500;
/** With so short an election timeout etcd starts at once, and its shortest lease is one second, as ours is. */
const ETCD_FLAGS = ["--heartbeat-interval", "10", "--election-timeout", "100", "--bcrypt-cost", "4"];

/** Connects to a server as soon as it answers. */
async function connectTo(host = ""): Promise<Connection> {
  let connection: Connection | undefined;
  const probe = async () => {
    connection?.close();
    connection = new Connection(host);
    return (await catchUp(connection)).code;
  };
  onTestFinished(() => connection?.close());
  await expect.poll(probe, { timeout: 60_000 }).toBe(0);
  return connection as Connection;
}

test.skipIf(!hasEtcd).each(SEEDS)("random requests get etcd's answers, seed %i", async (seed) => {
  const etcd = await EtcdServers.start(1, ETCD_FLAGS);
  onTestFinished(() => etcd.stop());
  const ours = await startEtcd({ peers: 3 });
  onTestFinished(() => ours.stop());
  const members = await Promise.all(ours.hosts.map((host) => connectTo(host)));
  const dice = new Dice(seed);
  const comparison = new Comparison(dice, await connectTo(etcd.hosts[0]));

  const crashAndRestart = async () => {
    const peer = dice.pick(ours.supervisor.peers);
    const at = ours.supervisor.peers.indexOf(peer);
    await peer.crash();
    const others = members.filter((_, other) => other !== at);
    for (let step = 0; step < 10; step++) await comparison.request(dice.pick(others));
    await peer.start();
    members[at] = await connectTo(ours.hosts[at]);
  };
  for (let step = 1; step <= STEPS; step++) {
    await comparison.request(dice.pick(members));
    if (step % 500 === 0) await comparison.largeRequests(dice.pick(members));
    if (step % 350 === 0) await crashAndRestart();
    if (step % 100 === 0) await comparison.watchers(dice.pick(members));
  }

  await Promise.all(members.map(catchUp));
  const hashes = await Promise.all(members.map((member) => call(member, "Maintenance/HashKV", new Uint8Array())));
  expect(hashes[0]?.code).toBe(0);
  expect(hashes).toEqual(members.map(() => hashes[0]));
});
