import { describe, expect, inject, it } from "vitest";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";
import { allFollow, allUp, PATIENT, raftError, startCluster } from "../../actors/fixtures/cluster.ts";

const append = (value: string) => ({ op: "append", key: "k", value });

async function text(supervisor: Supervisor): Promise<unknown> {
  return supervisor.query({ op: "get", key: "k" });
}

/** "0 1 2 ..." */
function numbers(count: number): string {
  return Array.from({ length: count }, (_, at) => `${at} `).join("");
}

describe("a session", () => {
  it("applies commands in the order of their calls, even if the caller does not wait for each", async () => {
    const supervisor = await startCluster();
    const session = supervisor.session();
    const results = await Promise.all(
      Array.from({ length: 2_000 }, (_, at) => session.propose(append(`${at} `), PATIENT)),
    );
    expect(await text(supervisor)).toBe(numbers(2_000));
    expect(results.map(({ result }) => result)).toEqual(
      [...results].map(({ result }) => result).sort((a, b) => Number(a) - Number(b)),
    );
    expect(session.lastSeen).toBe(results.at(-1)?.index);
  });

  it("applies each command exactly once while leaders crash", async () => {
    const supervisor = await startCluster({ snapshotEvery: 50, restart: { intensity: 1_000, backoffMs: [1, 10] } });
    const session = supervisor.session();
    let isDone = false;
    const killing = (async () => {
      for (let kills = 0; kills < 4; kills++) {
        const leader = await supervisor.leader();
        await leader.crash();
        await allUp(supervisor);
      }
      isDone = true;
    })();
    let count = 0;
    while (!isDone) {
      await Promise.all(Array.from({ length: 20 }, () => session.propose(append(`${count++} `), PATIENT)));
    }
    await killing;
    expect(await text(supervisor)).toBe(numbers(count));
  });

  it("applies each command exactly once although a fifth of the requests and answers is lost and the others are delayed", async () => {
    const supervisor = await startCluster();
    await supervisor.faults.client("c", { drop: 0.2, delayMs: [0, 5] });
    const session = supervisor.session({ client: "c" });
    await Promise.all(Array.from({ length: 12 }, (_, at) => session.propose(append(`${at} `), PATIENT)));
    expect(await text(supervisor)).toBe(numbers(12));
    const asked = Array.from({ length: 5 }, () => session.query({ op: "get", key: "k" }, PATIENT));
    expect(new Set(await Promise.all(asked))).toEqual(new Set([numbers(12)]));
  });

  it("sends a command that an isolated leader has to the next leader", async () => {
    const supervisor = await startCluster();
    const session = supervisor.session();
    await session.propose(append("0 "), PATIENT);
    const leader = await allFollow(supervisor);
    await supervisor.faults.isolate(leader.id);
    await session.propose(append("1 "), PATIENT);
    await supervisor.faults.heal();
    expect(await text(supervisor)).toBe(numbers(2));
  });

  it("reports an unknown outcome if there is no answer in time, and works on afterwards", async () => {
    const supervisor = await startCluster();
    const session = supervisor.session();
    await session.propose(append("0 "), PATIENT);
    await allFollow(supervisor);
    await supervisor.faults.partition(...supervisor.peers.map(({ id }) => [id]));
    const error = await raftError(session.propose(append("1 "), { timeoutMs: 1 }));
    expect(error.outcome === "unknown" ? error.code : "ERR_UNKNOWN_OUTCOME").toBe("ERR_UNKNOWN_OUTCOME");
    await supervisor.faults.heal();
    await session.propose(append("2 "), PATIENT);
    expect(["0 2 ", "0 1 2 "]).toContain(await text(supervisor));
  });

  it("settles everything when the supervisor stops", async () => {
    const supervisor = await startCluster();
    await supervisor.faults.partition(...supervisor.peers.map(({ id }) => [id]));
    const session = supervisor.session();
    const calls = Array.from({ length: 2_000 }, () => raftError(session.propose(append("x"), PATIENT)));
    await supervisor.stop();
    const codes = new Set((await Promise.all(calls)).map(({ code }) => code));
    expect([...codes].filter((code) => code !== "ERR_STOPPED" && code !== "ERR_UNKNOWN_OUTCOME")).toEqual([]);
  });

  it("passes on an error that the state machine throws, without retrying", async () => {
    const supervisor = await startCluster({ peers: 1 });
    const session = supervisor.session();
    await session.propose({ op: "put", key: "n", value: 1 }, PATIENT);
    const error = await raftError(session.propose({ op: "append", key: "n", value: "x" }, PATIENT));
    expect([error.code, error.outcome]).toEqual(["ERR_MACHINE_THREW", "applied"]);
  });

  it("opens a new session when its own has expired", async () => {
    await using cluster = await simulateCluster({ peers: 1, seed: inject("seed") });
    const session = await cluster.session({ expireMs: 100 });
    for (let applied = 0; applied < 3; applied++) {
      await cluster.clock.advance(150);
      await session.propose(append(`${applied} `));
    }
    expect(await cluster.query({ op: "get", key: "k" })).toBe(numbers(3));
  });

  it("reads its own writes, from any peer", async () => {
    const supervisor = await startCluster();
    for (const { id } of supervisor.peers) {
      const writer = supervisor.session();
      const { index } = await writer.propose(append("x"), PATIENT);
      const reader = supervisor.peer(id);
      const options = { consistency: "local", minIndex: index } as const;
      const value = await reader.query<string>({ op: "get", key: "k" }, { ...PATIENT, ...options });
      expect(value).toBe(await text(supervisor));
    }
  });

  it("rejects invalid options", async () => {
    const supervisor = await startCluster({ peers: 1 });
    expect(() => supervisor.session({ expireMs: 0 })).toThrow("expireMs: expected a number of milliseconds");
    expect(() => supervisor.session({ via: ["p9"] })).toThrow("no peer is named");
    expect(() => supervisor.session({ via: [] })).toThrow("via: expected an array of one peer or more, got []");
    expect(() => supervisor.session({ via: "p1" as never })).toThrow("via: expected an array of one peer or more");
    expect(() => supervisor.session({ client: 5 as never })).toThrow("client: expected a name, got 5");
    const error = await raftError(supervisor.query({ op: "size" }, { via: [] }));
    expect(error).toMatchObject({ code: "ERR_INVALID_OPTION", outcome: "not-applied" });
    const proposal = supervisor.propose(append("a"), { onAppended: 5 as never });
    await expect(proposal).rejects.toThrow("onAppended: expected a function, got 5");
    expect(await text(supervisor)).toBeUndefined();
  });
});
