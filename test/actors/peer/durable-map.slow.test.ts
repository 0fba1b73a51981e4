import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { durableKeyValueMap } from "../../../src/cluster/kv/map/durable-key-value.ts";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { sleep, until } from "../../soak/load.ts";
import { allUp, PATIENT, Recorder, startCluster, startPatient, temporaryFolder } from "../fixtures/cluster.ts";

const durable = (options: SupervisorOptions = {}): SupervisorOptions => ({ machine: durableKeyValueMap, ...options });
const put = (key: string, value: unknown) => ({ op: "put", key, value });

/** Waits until all peers have applied the same entries. @returns the state of each. */
async function digests(supervisor: Supervisor): Promise<unknown[]> {
  await until("all peers have applied the same", async () => {
    const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status()));
    return statuses.every(
      ({ lastApplied, commitIndex }) => lastApplied === statuses[0]?.commitIndex && lastApplied === commitIndex,
    );
  });
  return Promise.all(
    supervisor.peers.map((peer) => peer.query({ op: "digest" }, { consistency: "local", ...PATIENT })),
  );
}

describe("a cluster with a durable state machine", () => {
  it("restarts a peer with its state, without applying old entries again", async () => {
    const supervisor = await startCluster(durable({ trace: "applied", restart: false, snapshotEvery: 0 }));
    const leader = await supervisor.leader();
    const follower = supervisor.peers.find(({ id }) => id !== leader.id);
    if (follower === undefined) throw new Error("there are peers");
    await Promise.all(Array.from({ length: 500 }, (_, at) => supervisor.propose(put(`k${at % 50}`, at), PATIENT)));
    const { commitIndex } = await leader.status();
    await until("the follower has applied all", async () => (await follower.status()).lastApplied >= commitIndex);
    await until("the follower has saved its state, without any other write", async () => {
      const { applied } = await inspectStore(join(supervisor.directory, follower.id));
      return (applied?.index ?? 0) >= commitIndex;
    });
    await follower.crash();
    const recorder = new Recorder(supervisor);
    await follower.start();
    await supervisor.propose(put("last", 1), PATIENT);
    const first = await recorder.wait("applied", ({ peer, incarnation }) => peer === follower.id && incarnation === 2);
    expect(first.entries[0]?.index).toBeGreaterThan(commitIndex);
    expect(new Set(await digests(supervisor)).size).toBe(1);
  });

  it("saves the state of a peer that is stopped right after a command", async () => {
    const supervisor = await startCluster(durable({ peers: 1, trace: "applied", snapshotEvery: 0 }));
    const peer = await supervisor.leader();
    const { index } = await supervisor.propose(put("k", 1), PATIENT);
    await peer.stop();
    const recorder = new Recorder(supervisor);
    await peer.start();
    const first = await recorder.wait("applied", ({ incarnation }) => incarnation === 2);
    expect(first.entries[0]?.index).toBe(index + 1);
  });

  it("loses and repeats no command while peers are killed and snapshots are taken, sent and installed", async () => {
    const supervisor = await startCluster(
      durable({ snapshotEvery: 60, restart: { intensity: 1_000, backoffMs: [1, 10] } }),
    );
    const session = supervisor.session();
    let isDone = false;
    const killing = (async () => {
      for (let kills = 0; kills < 6; kills++) {
        const leader = await supervisor.leader();
        const victim = kills % 2 === 0 ? leader : supervisor.peers.find(({ id }) => id !== leader.id);
        await victim?.crash();
        await sleep(100);
        await allUp(supervisor);
      }
      isDone = true;
    })();
    let count = 0;
    while (!isDone) {
      const commands = Array.from({ length: 20 }, () => ({ op: "append", key: "k", value: `${count++} ` }));
      await Promise.all(commands.map((command) => session.propose(command, PATIENT)));
    }
    await killing;
    const expected = Array.from({ length: count }, (_, at) => `${at} `).join("");
    expect(await supervisor.query({ op: "get", key: "k" })).toBe(expected);
    expect(new Set(await digests(supervisor)).size).toBe(1);
  });

  it("sends a snapshot with sessions to a peer that missed deleted entries", async () => {
    const supervisor = await startCluster(durable({ snapshotEvery: 50, restart: false }));
    const leader = await supervisor.leader();
    const late = supervisor.peers.find(({ id }) => id !== leader.id);
    const session = supervisor.session();
    await session.propose(put("a", 1), PATIENT);
    await late?.crash();
    for (let at = 0; at < 20; at++) {
      await Promise.all(
        Array.from({ length: 20 }, (_, n) => session.propose(put(`k${at}/${n}`, "v".repeat(100)), PATIENT)),
      );
    }
    await until("the leader has compacted its log", async () => (await leader.status()).firstIndex > 100);
    const recorder = new Recorder(supervisor);
    await late?.start();
    await recorder.wait("snapshot", ({ peer, installed }) => peer === late?.id && installed);
    expect(new Set(await digests(supervisor)).size).toBe(1);
    // Only two peers run, so the one that was late must now vote or lead.
    await leader.crash();
    await session.propose(put("z", 1), PATIENT);
    expect(await supervisor.query({ op: "size" }, PATIENT)).toBe(402);
  });

  it("has all acknowledged commands after a restart from its directory", async () => {
    const directory = temporaryFolder();
    const first = await startPatient(durable({ directory }));
    await Promise.all(Array.from({ length: 300 }, (_, at) => first.propose(put(`k${at}`, at), PATIENT)));
    await first.stop();
    const second = await startCluster(durable({ directory, trace: "applied" }));
    expect(await second.query({ op: "size" })).toBe(300);
    expect(await second.query({ op: "get", key: "k299" })).toBe(299);
    await second.propose({ op: "delete", key: "k0" });
    expect(await second.query({ op: "size" })).toBe(299);
  });

  it("refuses the state of a machine in memory", async () => {
    const directory = temporaryFolder();
    const machine = new URL("../fixtures/former-map.ts", import.meta.url);
    const first = await startPatient({ directory, machine });
    await first.propose(put("k", 1));
    await Promise.all(first.peers.map((peer) => peer.snapshot()));
    await first.stop();
    await expect(startCluster(durable({ directory, restart: false }))).rejects.toThrow(
      "was written by another state machine",
    );
  });
});
