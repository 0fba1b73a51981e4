import { getEventListeners } from "node:events";
import { describe, expect, it } from "vitest";
import { RaftError, type RaftErrorCode } from "../../../src/base/errors/errors.ts";
import { peerIdOf } from "../../../src/base/options/peer-ref.ts";
import type { QueryOptions } from "../../../src/cluster/client/call-options.ts";
import { LaterWrites } from "../../../src/cluster/client/later-writes.ts";
import { Restarts } from "../../../src/cluster/client/restarts.ts";
import { KeyFeeds } from "../../../src/cluster/kv/key-feed.ts";
import { ChangeHistory } from "../../../src/cluster/kv/map/change-history.ts";
import type { KeyValueChanges } from "../../../src/cluster/kv/map/key-value-types.ts";
import { Positions } from "../../../src/cluster/kv/position.ts";
import { StoppedWatches } from "../../../src/cluster/kv/stopped-watches.ts";
import { type KvChange, type KvWatchOptions, type Watcher, watchChanges } from "../../../src/cluster/kv/watch.ts";
import { nextIteration } from "../../../src/timers.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";

const VIA = ["p1", "p2", "p3"];

type Reply = { readonly answer: unknown; readonly index: number } | RaftErrorCode;

const NO_LEADER = {
  reachesLeader: false,
  writes: new LaterWrites(undefined),
  generation: { endReason: undefined },
  observe() {},
  peek<Answer>(this: Watcher["session"], query: unknown, options: QueryOptions) {
    return this.read<Answer>(query, options);
  },
};

const positions = new Positions("a cluster");

/**
 * A client whose queries are answered by `reply`. If that returns undefined, the query waits for its signal. `after` is -1
 * for a query that only asks for the index.
 */
function watcherOf(
  reply: (peer: string | undefined, after: number) => Reply | undefined,
  { lastSeen = 1_000, stopped = new StoppedWatches() } = {},
): Watcher {
  const session: Watcher["session"] = {
    ...NO_LEADER,
    lastSeen,
    async read<Answer>(query: unknown, { via, signal }: QueryOptions = {}) {
      const { after } = query as { after: number };
      const found = reply(via?.map(peerIdOf)[0], after === Number.MAX_SAFE_INTEGER ? -1 : after);
      if (typeof found === "string") throw new RaftError(found, "not now");
      if (found !== undefined) return found as { answer: Answer; index: number };
      return new Promise<never>((_, reject) => {
        const onAbort = () => reject(new RaftError("ERR_ABORTED", "the call was aborted"));
        if (signal?.aborted) onAbort();
        signal?.addEventListener("abort", onAbort, { once: true });
      });
    },
  };
  return { session, via: () => VIA, positions, stopped, feeds: new KeyFeeds(), route: "" };
}

function changesFrom(firstIndex: number, changes: KeyValueChanges["changes"] = []): Reply {
  return { answer: { changes, firstIndex, upTo: undefined } satisfies KeyValueChanges, index: 100 };
}

const change = (index: number) => ({ index, key: "k", value: index, version: 1 });

const told = (index: number) => ({ ...change(index), position: positions.write({ after: index, told: 0 }) });

describe("a watch", () => {
  it("begins at the latest index as soon as a peer reports it", async () => {
    let asked = 0;
    const watcher = watcherOf((peer, after) => {
      if (peer !== undefined) return changesFrom(1, [change(after + 1)]);
      return ++asked < 3 ? "ERR_NOT_LEADER" : { answer: 0, index: 41 };
    });
    expect((await watchChanges(watcher, {}).next()).value).toEqual(told(42));
  });

  it("ends without an error if its signal was aborted before, or is aborted while it waits for a leader", async () => {
    const watcher = watcherOf(() => undefined);
    const ended = { done: true, value: undefined };
    expect(await watchChanges(watcher, { signal: AbortSignal.abort() }).next()).toEqual(ended);
    const abort = new AbortController();
    const next = watchChanges(watcher, { signal: abort.signal }).next();
    abort.abort();
    expect(await next).toEqual(ended);
  });

  it("can be ended while it waits for a change, and then removes its listener from the signal", async () => {
    const { signal } = new AbortController();
    const watch = watchChanges(
      watcherOf(() => undefined),
      { after: 5, signal },
    );
    const next = watch.next();
    await nextIteration();
    expect(getEventListeners(signal, "abort")).toHaveLength(1);
    expect(await watch.return()).toEqual({ done: true, value: undefined });
    expect(await next).toEqual({ done: true, value: undefined });
    expect(getEventListeners(signal, "abort")).toHaveLength(0);
  });

  it("reports that changes were deleted if no peer that answers has them, even if one does not answer", async () => {
    const asked: string[] = [];
    const watcher = watcherOf((peer) => {
      asked.push(peer ?? "");
      return peer === "p3" ? "ERR_NOT_LEADER" : changesFrom(peer === "p1" ? 30 : 20);
    });
    const error = await raftError(watchChanges(watcher, { after: 5 }).next());
    expect(error).toMatchObject({ code: "ERR_COMPACTED", firstIndex: 20 });
    // p3 is queried several times, since it might just be restarting.
    expect(asked.filter((peer) => peer === "p3")).toHaveLength(5);
  });

  it("finds the changes at the only peer that has them, although that does not answer at first", async () => {
    let asked = 0;
    const watcher = watcherOf((peer, after) => {
      if (peer !== "p3") return after < 10 ? changesFrom(11) : undefined;
      return ++asked < 3 ? "ERR_TIMEOUT" : changesFrom(1, [change(6)]);
    });
    const watch = watchChanges(watcher, { after: 5 });
    expect((await watch.next()).value).toEqual(told(6));
    await watch.return();
  });

  it("retries peers that had no change before the timeout", async () => {
    let asked = 0;
    const watcher = watcherOf((peer) => {
      asked++;
      if (asked <= 30) return "ERR_TIMEOUT";
      return peer === "p3" ? changesFrom(1, [change(6)]) : changesFrom(11);
    });
    expect((await watchChanges(watcher, { after: 5 }).next()).value).toEqual(told(6));
  });

  it.each<[RaftErrorCode]>([["ERR_STOPPED"], ["ERR_MACHINE_THREW"], ["ERR_INVALID_COMMAND"]])(
    "ends with %s",
    async (code) => {
      const next = watchChanges(
        watcherOf(() => code),
        { after: 5 },
      ).next();
      expect(await raftError(next)).toMatchObject({ code });
    },
  );

  it.each([
    [{ after: Number.NaN }, "watch: after: expected an index, 0 or more, got NaN"],
    [{ after: -1 }, "watch: after: expected an index, 0 or more, got -1"],
    [{ after: "1" }, "after: expected an index, or the position of a change, got '1'"],
    [{ prefix: /k/ }, "watch: prefix: expected a string, got /k/"],
  ])("is refused %o", (options, message) => {
    const watcher = watcherOf(() => undefined);
    expect(() => watchChanges(watcher, options as KvWatchOptions)).toThrow(
      expect.objectContaining({ code: "ERR_INVALID_OPTION", message }),
    );
  });

  it("refuses an index that the cluster has not reached, although it reaches it later", async () => {
    let index = 40;
    const asked: (string | undefined)[] = [];
    const watcher = watcherOf(
      (peer) => {
        asked.push(peer);
        return { answer: 0, index: index++ };
      },
      { lastSeen: 0 },
    );
    const error = await raftError(watchChanges(watcher, { after: 42 }).next());
    expect(error).toMatchObject({ code: "ERR_UNKNOWN_POSITION", message: expect.stringContaining("its latest is 41") });
    expect(asked).toEqual(["p1", undefined]);
  });

  it("accepts an index that some peers have not reached if another has it, and waits while no peer answers", async () => {
    const at = async (latest: Reply[]) => {
      const watcher = watcherOf(
        (peer, after) => {
          if (after >= 0) return changesFrom(1, [change(after + 1)]);
          return peer === undefined ? latest.shift() : { answer: 0, index: peer === "p3" ? 42 : 7 };
        },
        { lastSeen: 0 },
      );
      expect((await watchChanges(watcher, { after: 42 }).next()).value).toEqual(told(43));
      return latest.length;
    };
    expect(await at([{ answer: 0, index: 42 }])).toBe(0);
    expect(await at(["ERR_TIMEOUT", "ERR_NOT_LEADER", "ERR_TIMEOUT"])).toBe(1);
  });

  it("refuses a position of another cluster, even if its own log is longer", async () => {
    const watcher = watcherOf(() => changesFrom(1, [change(6)]));
    const foreign = new Positions("another").write({ after: 5, told: 0 });
    const error = await raftError(watchChanges(watcher, { after: foreign }).next());
    expect(error).toMatchObject({ code: "ERR_UNKNOWN_POSITION", message: expect.stringContaining(foreign) });
  });

  it("that shares a feed fails only if a host's restart has lost its own progress", async () => {
    const restarts = new Restarts();
    let log = 10;
    const watcher = watcherOf((_, after) => {
      if (after < 0) return { answer: 0, index: log };
      return after < log && restarts.count > 0 ? changesFrom(1, [change(after + 1)]) : "ERR_TIMEOUT";
    });
    const [, kept, lost] = [5, 5, 9].map((after) => watchChanges({ ...watcher, restarts }, { after }).next());
    await nextIteration();
    log = 7;
    restarts.add(log);
    expect(await raftError(lost as Promise<unknown>)).toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
    expect((await kept)?.value).toEqual(told(6));
  });

  describe("that was ended within an entry", () => {
    const keys = ["a", "b", "c", "d"];
    /** Entry 5 has written all keys, and entry 6 has written them again. */
    const watcherOfTwo = (stopped = new StoppedWatches()): Watcher => {
      const history = new ChangeHistory(0);
      for (const index of [5, 6]) for (const key of keys) history.add(index, { key, value: index, version: 1 });
      const session: Watcher["session"] = {
        ...NO_LEADER,
        lastSeen: 6,
        async read<Answer>(query: unknown) {
          const { after, told, prefix = "" } = query as { after: number; told: number; prefix?: string };
          return { answer: history.part(after, told, (key) => key.startsWith(prefix)) as Answer, index: 6 };
        },
      };
      return { session, via: () => VIA, positions, stopped, feeds: new KeyFeeds(), route: "" };
    };
    const read = async (watcher: Watcher, options: KvWatchOptions, count: number) => {
      const found: KvChange[] = [];
      for await (const change of watchChanges(watcher, options)) if (found.push(change) === count) break;
      return found;
    };
    const names = (changes: readonly KvChange[]) => changes.map(({ key, index }) => key + index).join(" ");

    it("can be continued by any client from the position of the last change", async () => {
      const all = await read(watcherOfTwo(), { after: 4 }, 8);
      expect(names(all)).toBe("a5 b5 c5 d5 a6 b6 c6 d6");
      for (const [at, { position }] of all.slice(0, -1).entries()) {
        expect(await read(watcherOfTwo(), { after: position }, 7 - at)).toEqual(all.slice(at + 1));
      }
    });

    it("can be continued by the same client from the index alone, even one change at a time", async () => {
      const watcher = watcherOfTwo();
      let after = 4;
      const found = [];
      for (let at = 0; at < 8; at++) {
        const [change] = await read(watcher, { after }, 1);
        if (change === undefined) throw new Error("nothing was told");
        found.push(change);
        after = change.index;
      }
      expect(names(found)).toBe("a5 b5 c5 d5 a6 b6 c6 d6");
      expect(names(await read(watcher, { after: 5 }, 4))).toBe("a6 b6 c6 d6");
    });

    it("does not affect other clients, watches of other keys, or watches that have returned all of the entry", async () => {
      const watcher = watcherOfTwo();
      await read(watcher, { after: 4 }, 2);
      expect(names(await read(watcherOfTwo(), { after: 5 }, 1))).toBe("a6");
      expect(names(await read(watcher, { after: 5, prefix: "c" }, 1))).toBe("c6");
      expect(names(await read(watcher, { after: 4, prefix: "c" }, 1))).toBe("c5");
      expect(names(await read(watcher, { after: 5, prefix: "c" }, 1))).toBe("c6");
      expect(names(await read(watcher, { after: 5 }, 1))).toBe("c5");
    });

    it("repeats the changes that the earlier of two readers has not read", async () => {
      const watcher = watcherOfTwo();
      const watches = [1, 2].map(() => watchChanges(watcher, { after: 4 }));
      for (const at of [0, 1, 1]) await watches[at]?.next();
      for (const watch of watches) await watch.return();
      expect(names(await read(watcher, { after: 5 }, 1))).toBe("b5");
    });
  });
});
