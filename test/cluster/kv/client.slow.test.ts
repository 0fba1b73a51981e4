import { describe, expect, inject, it, vi } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import type { KvChange } from "../../../src/cluster/kv/watch.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";
import { allFollow, allUp, applied, PATIENT, raftError, startCluster } from "../../actors/fixtures/cluster.ts";

/** Reads the next changes of a watch. */
async function take(watch: AsyncGenerator<KvChange, void>, count: number): Promise<KvChange[]> {
  const changes: KvChange[] = [];
  while (changes.length < count) {
    const { value } = await watch.next();
    if (value === undefined) throw new Error(`the watch ended after ${changes.length} of ${count} changes`);
    changes.push(value);
  }
  return changes;
}

describe("a key-value client", () => {
  it("sends its commands by the session's own `propose`, which an app may have wrapped", async () => {
    const supervisor = await startCluster({ peers: 1 });
    const session = supervisor.session();
    vi.spyOn(supervisor, "session").mockReturnValue(session);
    const propose = vi.spyOn(session, "propose");
    await new KvClient(supervisor).put("k", "a", PATIENT);
    expect(propose).toHaveBeenCalledOnce();
  });

  it("puts, gets, appends, deletes and compares", async () => {
    const kv = new KvClient(await startCluster(), { name: "c" });
    expect(await kv.get("k", PATIENT)).toBeUndefined();
    expect(await kv.put("k", "a", PATIENT)).toEqual({ ok: true, version: 1 });
    expect(await kv.append("k", "b")).toBe(2);
    expect(await kv.get("k")).toEqual({ key: "k", value: "ab", version: 2 });
    expect(await kv.cas("k", "ab", { n: 1 })).toEqual({ swapped: true, value: undefined });
    expect(await kv.cas("k", "ab", 2)).toEqual({ swapped: false, value: { n: 1 } });
    expect(await kv.delete("k")).toBe(true);
    expect(await kv.delete("k")).toBe(false);
  });

  it("lets only one of many puts with the same version succeed", async () => {
    const supervisor = await startCluster();
    const clients = Array.from({ length: 5 }, () => new KvClient(supervisor));
    const results = await Promise.all(clients.map((kv, at) => kv.put("k", at, { ...PATIENT, version: 0 })));
    expect(results.filter(({ ok }) => ok)).toHaveLength(1);
    expect(await clients[0]?.get("k")).toMatchObject({ version: 1, value: results.findIndex(({ ok }) => ok) });
  });

  it("applies all commands of a transaction or none", async () => {
    const kv = new KvClient(await startCluster({ peers: 1 }));
    const transfer = [
      { op: "put", key: "a", value: 1 },
      { op: "append", key: "b", value: "x" },
    ] as const;
    expect(await kv.txn(transfer, PATIENT)).toEqual({ ok: true, results: [false, 1], conflict: undefined });
    expect(await kv.txn(transfer, { checks: [{ key: "a", version: 7 }] })).toMatchObject({
      ok: false,
      conflict: { key: "a", version: 1 },
    });
    const bad = [{ op: "delete", key: "b" } as const, { op: "append", key: "a", value: "x" } as const];
    expect(await raftError(kv.txn(bad))).toMatchObject({ code: "ERR_MACHINE_THREW", outcome: "applied" });
    expect(await kv.get("b")).toMatchObject({ value: "x", version: 1 });
  });

  it("scans a prefix or a range in order, page by page", async () => {
    const kv = new KvClient(await startCluster({ peers: 1 }));
    const keys = Array.from({ length: 250 }, (_, at) => `k${String(at).padStart(3, "0")}`);
    await Promise.all(["a", ...keys, "z"].map((key) => kv.put(key, 1, PATIENT)));
    const found: string[] = [];
    for await (const { key } of kv.scan({ prefix: "k" })) found.push(key);
    expect(found).toEqual(keys);
    found.length = 0;
    for await (const { key } of kv.scan({ from: "k248", to: "z", pageSize: 1 })) found.push(key);
    expect(found).toEqual(["k248", "k249"]);
  });

  it("refuses keys, values and versions that cannot be, before anything is sent", async () => {
    const kv = new KvClient(await startCluster({ peers: 1 }));
    const refused: Promise<unknown>[] = [
      kv.get(""),
      kv.put("k", undefined),
      kv.put("k".repeat(1_025), 1),
      kv.put("k", 1, { version: -1 }),
    ];
    refused.push(kv.append("k", 5 as never), kv.cas("k", 1, undefined), kv.put(["k"] as never, 1));
    for (const commands of [null, [null], [{ op: "put", key: "k" }], [{ op: "append", key: "k", value: 5 }]]) {
      refused.push(kv.txn(commands as never));
    }
    for (const command of [{ op: "cas", key: "k", value: 1 }, { op: "txn", key: "k", commands: [] }, { op: "get" }]) {
      refused.push(kv.txn([command] as never));
    }
    for (const checks of [null, [null], [{ key: "k" }], [{ version: 1 }]]) {
      refused.push(kv.txn([], { checks: checks as never }));
    }
    const errors = await Promise.all(refused.map(raftError));
    expect(new Set(errors.map(({ code, outcome }) => `${code} ${outcome}`))).toEqual(
      new Set(["ERR_INVALID_COMMAND not-applied"]),
    );
    expect(errors[0]?.message).toBe("key: expected a string of at least one character, got ''");
  });

  it("watches a prefix without gaps or duplicates while all peers are killed, one after the other", async () => {
    const supervisor = await startCluster({ restart: { intensity: 1_000, backoffMs: [1, 10] } });
    const kv = new KvClient(supervisor);
    const { version } = await kv.put("start", 1, PATIENT);
    expect(version).toBe(1);
    const seen: unknown[] = [];
    const watching = (async () => {
      for await (const { value } of kv.watch({ prefix: "n", after: kv.lastSeen })) {
        seen.push(value);
        if (seen.length === 60) return;
      }
    })();
    for (let at = 0; at < 60; at++) {
      if (at % 20 === 10) {
        await supervisor.peers[(at - 10) / 20]?.crash();
        await allUp(supervisor);
      }
      await kv.put(`n${at % 3}`, at, PATIENT);
      await kv.put("other", at, PATIENT);
    }
    await watching;
    expect(seen).toEqual(Array.from({ length: 60 }, (_, at) => at));
  });

  it.each([
    ["of 10,001 keys", 10_001, 1],
    ["of 10 MB", 10, 1_000_000],
  ])("a watch gets all changes of a transaction %s, even if others follow at once", async (_, count, length) => {
    // So large a command may take longer than the shortest election timeout, on a busy machine.
    const electionMs = [5_000, 10_000] as const;
    const kv = new KvClient(await startCluster({ maxCommandBytes: 16 << 20, durability: "process", electionMs }));
    await kv.put("start", 1, PATIENT);
    const all = kv.watch({ prefix: "k", after: kv.lastSeen });
    const last = kv.watch({ key: `k${count - 1}`, after: kv.lastSeen });
    const commands = Array.from({ length: count }, (_, at) => {
      return { op: "put", key: `k${at}`, value: "v".repeat(length) } as const;
    });
    for (const version of [1, 2]) {
      const told = Promise.all([take(all, count + 1), take(last, 1)]);
      await Promise.all([kv.txn(commands, PATIENT), kv.put("k", version, PATIENT), kv.put("other", version, PATIENT)]);
      const [changes, [lastChange]] = await told;
      expect(changes.map(({ key }) => key)).toEqual([...commands.map(({ key }) => key), "k"]);
      expect(lastChange).toMatchObject({ key: `k${count - 1}`, version });
    }
    await Promise.all([all.return(), last.return()]);
  });

  it("continues a watch within a transaction exactly where the last one stopped, by position or by index", async () => {
    const supervisor = await startCluster();
    const kv = new KvClient(supervisor);
    await kv.put("before", 1, PATIENT);
    const { position } = kv;
    const keys = ["order", "stock", "mail"];
    await kv.txn(
      keys.map((key) => ({ op: "put", key, value: 1 })),
      PATIENT,
    );
    await kv.put("end", 1, PATIENT);
    const first = kv.watch({ after: position });
    const [order] = await take(first, 1);
    await first.return();
    const later = [
      kv.watch({ after: order?.index ?? 0 }),
      new KvClient(supervisor).watch({ after: order?.position ?? "" }),
    ];
    for (const watch of later) {
      expect((await take(watch, 3)).map(({ key }) => key)).toEqual(["stock", "mail", "end"]);
      await watch.return();
    }
  });

  it("refuses an index or position of another cluster, even if its own log is as long", async () => {
    const former = new KvClient(await startCluster({ peers: 1 }));
    for (let at = 0; at < 20; at++) await former.put("k", at, PATIENT);
    const { position, lastSeen } = former;
    const second = await startCluster({ peers: 1 });
    const kv = new KvClient(second);
    await kv.put("k", 1, PATIENT);
    const unknown = { code: "ERR_UNKNOWN_POSITION" };
    expect(await raftError(kv.watch({ after: lastSeen }).next())).toMatchObject(unknown);
    while (kv.lastSeen <= lastSeen) await kv.put("k", 1, PATIENT);
    expect(await raftError(kv.watch({ after: position }).next())).toMatchObject(unknown);
    // What an app does then: it begins at the present position, which a new client must ask for.
    const fresh = new KvClient(second);
    expect(await raftError(fresh.watch({ after: position }).next())).toMatchObject(unknown);
    const watch = fresh.watch({ after: fresh.position });
    await kv.put("next", 1, PATIENT);
    expect(await take(watch, 1)).toMatchObject([{ key: "next" }]);
    await watch.return();
  });

  it("waits for a peer that has not reached the position yet", async () => {
    await using cluster = await simulateCluster({ seed: inject("seed") });
    const kv = new KvClient(cluster);
    await kv.put("k", 1, PATIENT);
    const leader = await cluster.checkOneLeader();
    const late = cluster.peers.find(({ id }) => id !== leader.id) ?? leader;
    await cluster.faults.isolate(late.id);
    await kv.put("k", 2, PATIENT);
    const watch = new KvClient(cluster, { via: [late.id] }).watch({ after: kv.position });
    const told = take(watch, 1);
    await cluster.clock.advance(1_500);
    await cluster.faults.heal();
    await kv.put("k", 3, PATIENT);
    expect(await told).toMatchObject([{ key: "k", value: 3 }]);
    await watch.return();
  });

  it("reports that the changes after an index were deleted, and the first index that is still available", async () => {
    const supervisor = await startCluster();
    const kv = new KvClient(supervisor);
    for (let at = 0; at < 10; at++) await kv.put("k", at, PATIENT);
    const { commitIndex } = await (await allFollow(supervisor)).status();
    await Promise.all(supervisor.peers.map((peer) => applied(peer, commitIndex)));
    const snapshots = await Promise.all(supervisor.peers.map((peer) => peer.snapshot()));
    await Promise.all(supervisor.peers.map((peer) => peer.crash()));
    await allUp(supervisor);
    await kv.put("k", "last", PATIENT);
    const error = await raftError(kv.watch({ key: "k", after: 1 }).next());
    expect(error.code).toBe("ERR_COMPACTED");
    expect(error.firstIndex).toBeLessThanOrEqual(Math.min(...snapshots) + 1);
    const next = await kv.watch({ key: "k", after: Math.max(...snapshots) }).next();
    expect(next.value).toMatchObject({ value: "last" });
  });

  it("ends a watch with its signal", async () => {
    const kv = new KvClient(await startCluster({ peers: 1 }));
    const abort = new AbortController();
    const next = kv.watch({ signal: abort.signal, after: 1_000 }).next();
    abort.abort();
    expect(await next).toEqual({ done: true, value: undefined });
  });
});
