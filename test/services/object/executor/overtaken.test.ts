import { setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { deleteObject, find, objectOf, RaftError } from "../../../../src/index.ts";
import { StoreClient } from "../../../../src/services/object/executor/store-client.ts";
import { type Command, STAGE } from "../../../../src/services/object/store/protocol.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// Between two requests of one call, another executor commits, or a request fails.

class Seat {
  static indexes = { byGuest: { fields: ["guest"], unique: true } } as const;
  guest: string | undefined;

  take(guest: string): void {
    this.guest = guest;
  }

  /** It changes nothing, but is not declared as a read. */
  occupant(): string | undefined {
    return this.guest;
  }
}

class Hall {
  static reads = ["census"] as const;
  guests = 0;
  text = "";

  admit(guest: string): number {
    objectOf(Seat, guest).take(guest);
    return ++this.guests;
  }

  census(): [counted: number, found: number] {
    return [this.guests, find(Seat, "byGuest", { select: [] }).items.length];
  }

  announce(length: number): string {
    return String(++this.guests).padEnd(length, "!");
  }

  keep(length: number): number {
    this.text = "x".repeat(length);
    return ++this.guests;
  }

  removeAndRegret(seat: string): void {
    deleteObject(objectOf(Seat, seat));
    throw new Error("regretted");
  }

  tryToRemove(seat: string): void {
    try {
      objectOf(Hall, "side").removeAndRegret(seat);
    } catch {
      this.guests++;
    }
  }
}

class Counter {
  static reads = ["value"] as const;
  count = 0;

  add(): number {
    return ++this.count;
  }

  value(): number {
    return this.count;
  }
}

async function start(options = {}) {
  const cluster = new MemoryCluster();
  const open = () => cluster.openMany({ Seat, Hall }, { runTimers: false, ...options });
  const [app, other] = [await open(), await open()];
  await other.Seat.waitForIndex("byGuest");
  const stop = async () => void (await Promise.all([app.stop(), other.stop()]));
  return { cluster, app, other, hall: app.Hall.get("main"), [Symbol.asyncDispose]: stop };
}

test("a call that changes nothing runs again if it has seen a stale state", async () => {
  await using run = await start();
  await run.app.Seat.get("1").take("Ann");
  run.cluster.beforeAnswer = () => run.other.Seat.get("1").take("Bob");
  expect(await run.app.Seat.get("1").occupant()).toBe("Bob");
});

test.each([false, true])("a read sees its object and an index in one state (direct: %s)", async (answersAtOnce) => {
  await using run = await start({ answersAtOnce });
  await run.hall.admit("Ann");
  run.cluster.beforeAnswer = async () => void (await run.other.Hall.get("main").admit("Bob"));
  expect(await run.hall.census()).toEqual([2, 2]);
});

test("an object whose deletion was undone keeps its unique key for the later calls of the batch", async () => {
  await using run = await start();
  await run.other.Seat.get("1").take("Ann");
  const calls = [run.hall.tryToRemove("1"), run.app.Seat.get("2").take("Ann")];
  expect(await Promise.allSettled(calls)).toMatchObject([{}, { reason: { code: "ERR_DUPLICATE_KEY" } }]);
});

test("retries whose results exceed one answer are not applied again", async () => {
  await using run = await start({ commandBytes: 4 << 20 });
  const announce = async (app: typeof run.app) => {
    const calls = ["a", "b", "c"].map((idempotencyKey) => app.Hall.get("main", { idempotencyKey }).announce(600_000));
    return (await Promise.all(calls)).map((text) => text[0]);
  };
  expect(await announce(run.app)).toEqual(["1", "2", "3"]);
  expect(await announce(run.other)).toEqual(["1", "2", "3"]);
});

test("a commit that an expired session has refused is sent again, and applied once", async () => {
  await using run = await start();
  await run.hall.admit("Ann");
  run.cluster.fault = () => Promise.reject(new RaftError("ERR_SESSION_EXPIRED", "expired", { outcome: "not-applied" }));
  expect(await run.hall.admit("Bob")).toBe(2);
});

test("a call is not applied if a part of its commit has an unknown outcome", async () => {
  await using run = await start({ commandBytes: 64 << 10 });
  await run.hall.admit("Ann");
  const propose = vi.spyOn(run.cluster.store, "propose");
  run.cluster.fault = async (apply) => {
    await apply();
    throw new RaftError("ERR_UNKNOWN_OUTCOME", "no answer", { outcome: "unknown" });
  };
  await expect(run.hall.keep(100_000)).rejects.toMatchObject({ outcome: "not-applied" });
  expect((propose.mock.calls[0]?.[0] as Command | undefined)?.[0]).toBe(STAGE);
  expect(await run.hall.census()).toEqual([1, 1]);
});

test("an owner that is no longer alone answers no read from its cache during a commit", async () => {
  let isAlone = true;
  const cluster = new MemoryCluster();
  await using owner = await cluster.openMany({ Counter }, { isAlone: () => isAlone });
  await owner.Counter.get("read").add();
  const { held, release } = cluster.holdNext();
  const write = owner.Counter.get("written").add();
  await held;
  isAlone = false;
  await using attached = await cluster.openMany({ Counter });
  await attached.Counter.get("read").add();
  const read = owner.Counter.get("read").value();
  // The executor's chance to peek is an earlier immediate.
  await setImmediate();
  release();
  expect([await read, await write]).toEqual([2, 1]);
});

test("the holders of keys in a later version are not taken for those of the executor's", async () => {
  const answer = { version: "later", ids: ["a"] };
  const store = new StoreClient({ propose: vi.fn(), read: async () => ({ answer, index: 1 }) }, "e", 1_024);
  const timeouts = { timeoutMs: () => 1, progress() {} };
  expect([await store.areFree(["key"], timeouts), store.holders]).toEqual([undefined, new Map()]);
  store.version = "later";
  expect([await store.areFree(["key"], timeouts), store.holders]).toEqual([false, new Map([["key", ["a"]]])]);
});

test("a method in another thread gets no answer, and no error, if its request fails", async () => {
  const read = () => Promise.reject(new RaftError("ERR_TIMEOUT", "no answer"));
  const { source } = new StoreClient({ propose: vi.fn(), read }, "e", 1_024);
  expect(await source.read({ ask: "consumers" })).toBeUndefined();
});
