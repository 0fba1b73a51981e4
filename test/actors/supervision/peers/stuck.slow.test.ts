import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { Supervisor } from "../../../../src/actors/app/supervisor.ts";
import { applied, PATIENT, Recorder, raftError, startCluster, temporaryFolder } from "../../fixtures/cluster.ts";
import type { LoopingOptions } from "../../fixtures/looping.ts";

/** Much longer than these calls take, which is some microseconds. */
const stuckMs = 500;
const LOCAL = { consistency: "local" } as const;

/** Returns options for a cluster whose machine loops forever in a method, and a function that ends the loops. */
function looping(where: LoopingOptions["where"], peers: number) {
  const folder = temporaryFolder();
  const unless = join(folder, "enough");
  const machine = { module: new URL("../../fixtures/looping.ts", import.meta.url), options: { where, unless } };
  const options = { peers, machine, stuckMs, directory: join(folder, "cluster"), verify: false } as const;
  return { options, end: () => writeFileSync(unless, "") };
}

/** The index of the entry that an error message names. */
function entryIn(message: string): number {
  return Number(/applying the entry at index (\d+)/.exec(message)?.[1]);
}

describe("a state machine that loops forever", () => {
  it("in a command is stopped, restarted, and marked as failed with an error that names the entry", async () => {
    const { options, end } = looping("apply", 1);
    const supervisor = await startCluster(options);
    const recorder = new Recorder(supervisor);
    const [peer] = supervisor.peers;
    if (peer === undefined) throw new Error("no peer");
    const { index } = await supervisor.propose("count");
    const lost = await raftError(supervisor.propose("loop"));
    expect(lost).toMatchObject({ code: "ERR_UNKNOWN_OUTCOME", cause: { code: "ERR_PEER_DOWN" } });
    const { error } = await recorder.wait("given-up");
    expect(error.code).toBe("ERR_GIVEN_UP");
    const named = entryIn(error.message);
    // An election may have added a no-op entry in between.
    expect(named).toBeGreaterThan(index);
    const crashes = recorder.all("crash");
    expect(crashes.map(({ requested, error: why }) => [requested, why?.code])).toEqual([
      [false, "ERR_MACHINE_STUCK"],
      [false, "ERR_MACHINE_STUCK"],
      [false, "ERR_MACHINE_STUCK"],
    ]);
    expect(entryIn(crashes[0]?.error?.message ?? "")).toBe(named);
    end();
    await peer.start();
    // Both commands were applied, each once.
    expect(await supervisor.query("count", PATIENT)).toBe(2);
  });

  it("in a query is stopped and restarted each time, and the other peers continue", async () => {
    const { options } = looping("query", 3);
    const supervisor = await startCluster(options);
    const recorder = new Recorder(supervisor);
    const peer = supervisor.peer("p2");
    for (let time = 1; time <= 2; time++) {
      const { index } = await supervisor.propose("count", PATIENT);
      await applied(peer, index);
      expect((await raftError(peer.query("loop", { ...LOCAL, ...PATIENT }))).code).toBe("ERR_PEER_DOWN");
      const { error } = await recorder.wait("crash", () => true, time);
      expect(error).toMatchObject({ code: "ERR_MACHINE_STUCK", message: expect.stringContaining("a query") });
    }
    expect(await supervisor.query("count", PATIENT)).toBe(2);
    expect(recorder.all("given-up")).toEqual([]);
  });

  it("in a snapshot is stopped and restarted, and loses nothing", async () => {
    const { options, end } = looping("snapshot", 1);
    const supervisor = await startCluster(options);
    const recorder = new Recorder(supervisor);
    const peer = supervisor.peer("p1");
    const { index } = await supervisor.propose("count");
    expect((await raftError(peer.snapshot())).code).toBe("ERR_PEER_DOWN");
    const { error } = await recorder.wait("crash");
    expect(error).toMatchObject({
      code: "ERR_MACHINE_STUCK",
      message: expect.stringMatching(/taking a snapshot of the state after entry \d+/),
    });
    end();
    expect(await supervisor.query("count", PATIENT)).toBe(1);
    expect(await peer.snapshot()).toBeGreaterThanOrEqual(index);
  });

  it("in a restore is marked as failed with an error that names the snapshot", async () => {
    const { options, end } = looping("restore", 1);
    const first = await startCluster(options);
    await first.propose("count");
    const index = await first.peer("p1").snapshot();
    await first.stop();
    expect(await raftError(Supervisor.start(options))).toMatchObject({
      code: "ERR_GIVEN_UP",
      message: expect.stringContaining(`restoring the snapshot of entry ${index}`),
    });
    end();
    const again = await startCluster(options);
    expect(await again.query("count")).toBe(1);
  });
});

it.each(["restore", "opened"])("a state machine whose %s takes long for a large state is not stuck", async (kind) => {
  const machine = { module: new URL("../../fixtures/slow-start.ts", import.meta.url), options: kind };
  const options = { peers: 1, machine, directory: temporaryFolder(), verify: false } as const;
  const first = await startCluster(options);
  await first.propose("fill", PATIENT);
  await first.peer("p1").snapshot();
  await first.stop();
  const again = await startCluster({ ...options, stuckMs: 1_000, restart: false });
  expect(await again.query("parts", PATIENT)).toBe(20);
});
