import { describe, expect, test } from "vitest";
import { deleteObject, emit, idOf, objectOf, schedule } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { Account, all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";

/** Runs whatever code a test gives it as a method. */
let script: (self: Actor, ...given: never[]) => unknown;
class Actor {
  static reads = ["look"] as const;
  notes: unknown[] = [];
  run(...given: unknown[]) {
    return script(this, ...(given as never[]));
  }
  look(...given: unknown[]) {
    return script(this, ...(given as never[]));
  }
  note(note: unknown, throws = false) {
    if (note !== undefined) this.notes.push(note);
    if (throws) throw new Error("as planned");
    return this.notes;
  }
}

const attempt = (code: () => unknown) => {
  try {
    code();
  } catch {}
};

describe.each([
  ["cached", 1 << 30],
  ["evicted after each batch", 0],
])("objects that are %s", (_, objectCacheBytes) => {
  const start = () => openInMemory({ Account, Actor }, { objectCacheBytes });

  test("are created by their first write, and not by a read or a failure", async () => {
    await using app = await start();
    expect(await app.Account.get("a").total()).toBe(0);
    expect(await app.Account.get("ü/ \n").name()).toBe("ü/ \n");
    await expect(app.Account.get("a").add(-1)).rejects.toThrow("overdrawn");
    await app.Actor.get("idle").note(undefined);
    expect([await app.Account.exists("a"), (await app.Actor.list()).ids]).toEqual([false, []]);
    await app.Account.get("a").add(5);
    expect([await app.Account.exists("a"), await app.Account.get("a").total()]).toEqual([true, 5]);
  });

  test("are listed by prefix, in pages", async () => {
    await using app = await start();
    const ids = ["a", "a\x01", "a/b", "ab", "b", "😀"];
    await Promise.all([...ids.map((id) => app.Account.get(id).add(1)), app.Actor.get("a").note(1)]);
    expect(await app.Account.list()).toEqual({ ids, next: undefined });
    expect(await app.Account.list({ prefix: "a", limit: 2 })).toEqual({ ids: ["a", "a\x01"], next: "a\x01" });
    const rest = await app.Account.list({ prefix: "a", limit: 2, after: "a\x01" });
    expect(rest).toEqual({ ids: ["a/b", "ab"], next: undefined });
  });

  test("start afresh after a deletion, in the same batch too", async () => {
    await using app = await start();
    const account = app.Account.get("a");
    await account.add(5);
    const calls = [account.add(1), app.Account.delete("a"), app.Account.delete("a"), account.add(2), account.total()];
    expect(await Promise.all(calls)).toEqual([6, true, false, 2, 2]);
    await account.close();
    expect((await app.Account.list()).ids).toEqual([]);
  });

  test("change together or not at all", async () => {
    await using app = await start();
    await app.Account.get("a").add(10);
    await app.Account.get("a").transfer("b", 4);
    await expect(app.Account.get("a").transfer("b", 7)).rejects.toThrow("overdrawn");
    await expect(app.Account.get("a").transfer("c", 7)).rejects.toThrow("overdrawn");
    await app.Account.get("a").transfer("a", 7);
    expect(await Promise.all(["a", "b"].map((id) => app.Account.get(id).total()))).toEqual([6, 4]);
    expect(await app.Account.exists("c")).toBe(false);
  });

  test("undo a caught inner call with its own inner calls, events, timers and deletions", async () => {
    await using app = await start();
    await Promise.all([app.Account.get("rich").add(9), app.Actor.get("b").note("old")]);
    script = (self, depth) => {
      if (depth === 1) {
        objectOf(Account, "rich").add(100);
        deleteObject(objectOf(Account, "rich"));
        objectOf(Account, "rich").add(1);
        schedule(self, "note", { in: 1 }, "timer");
        deleteObject(self);
        return self.note("inner", true);
      }
      objectOf(Actor, "b").note("before");
      attempt(() => objectOf(Actor, "b").run(1));
      self.notes.push(objectOf(Account, "x").collect(["poor", "rich"], 5));
      return objectOf(Actor, "b").note("after");
    };
    expect(await app.Actor.get("a").run(0)).toEqual(["old", "before", "after"]);
    expect(await Promise.all(["rich", "escrow"].map((id) => app.Account.get(id).total()))).toEqual([4, 5]);
    expect(await all(app.Actor.timers("b"))).toEqual([]);
    const events = app.events({ after: 0 });
    const first = [await events.next(), await events.next(), await events.next()].map(({ value }) => value);
    expect(first).toMatchObject([9, 5, -5].map((amount) => ({ class: "Account", event: { amount } })));
  });

  test("copy what they pass to each other", async () => {
    await using app = await start();
    script = (self) => {
      const note = { n: 1 };
      const theirs = objectOf(Actor, "b").note(note);
      note.n = 2;
      theirs.push("mine");
      self.notes = theirs;
    };
    await app.Actor.get("a").run();
    expect(await app.Actor.get("b").note(undefined)).toEqual([{ n: 1 }]);
  });

  test("may call back into a running object", async () => {
    await using app = await start();
    script = (self, note, throws) => {
      if (idOf(self) === "b") return objectOf(Actor, "a").note(note, throws);
      const { notes } = self;
      notes.push("begin");
      attempt(() => objectOf(Actor, "b").run(note, throws));
      notes.push("end");
      return notes.splice(0);
    };
    const actor = app.Actor.get("a");
    expect(await actor.run("back", false)).toEqual(["begin", "back", "end"]);
    expect(await actor.run(undefined, true)).toEqual(["begin", "end"]);
    // The callback's change cannot be undone alone, so the caller fails with it.
    await expect(actor.run("back", true)).rejects.toThrow("as planned");
    expect(await actor.note(undefined)).toEqual([]);
  });

  test.each<[string, (self: Actor) => unknown]>([
    ["must not change the state", () => objectOf(Actor, "b").note(1)],
    ["must not change the state", () => objectOf(Actor, "a").note(1)],
    ["emits an event", () => emit(1)],
    ["schedules a call", (self) => schedule(self, "note", { in: 1 }, 1)],
    ["deletes an object", (self) => deleteObject(self)],
  ])("refuse a read that writes: %s", async (message, code) => {
    await using app = await start();
    script = code;
    await expect(app.Actor.get("a").look()).rejects.toThrow(message);
    expect((await app.Actor.list()).ids).toEqual([]);
  });

  test.each<[string, (self: Actor, depth?: number) => unknown]>([
    [
      "may use 256 objects",
      () => Array.from({ length: 300 }, (_, id) => attempt(() => objectOf(Account, `${id}`).add(1))),
    ],
    [
      "may nest 64 deep",
      (self, depth = 0) => attempt(() => self.note(1) && objectOf(Actor, `${depth}`).run(depth + 1)),
    ],
    ["the limit is 67108864", (self) => self.note("x".repeat(64 << 20)).length],
    ["at most 512 bytes, got 514", (self) => self.note(1) && objectOf(Account, "ä".repeat(257))],
    ["the limit is 1048576", (self) => schedule(self, "note", { in: 1 }, "x".repeat(1 << 20))],
  ])("change nothing beyond a limit: %s", async (message, code) => {
    await using app = await start();
    script = code;
    const refusal = { code: "ERR_LIMIT_EXCEEDED", message: expect.stringContaining(message) };
    await expect(app.Actor.get("a").run()).rejects.toMatchObject(refusal);
    expect([(await app.Actor.list()).ids, (await app.Account.list()).ids]).toEqual([[], []]);
  });
});

test("an object migrates when it is loaded, and one that cannot fails alone", async () => {
  const cluster = new MemoryCluster();
  const old = await cluster.openMany({ Account });
  await Promise.all([old.Account.get("a").add(3), old.Account.get("bad").add(13), old.Account.get("later").add(1)]);
  class Cents {
    static version = 1;
    cents = 0;
    migrate(_from: number, { balance }: Account) {
      if (balance === 13) throw new Error("unlucky");
      this.cents = balance * 100;
    }
    total() {
      return this.cents;
    }
  }
  const next = await cluster.openMany({ Account: Cents });
  const [a, bad] = await Promise.allSettled([next.Account.get("a").total(), next.Account.get("bad").total()]);
  expect([a, bad]).toMatchObject([{ value: 300 }, { reason: { code: "ERR_MACHINE_MODULE" } }]);
  await expect(old.Account.get("a").total()).rejects.toThrow(
    "Account 'a' cannot be loaded: the state was written by version 1",
  );
  expect([await old.Account.get("bad").total(), await old.Account.get("later").total()]).toEqual([13, 1]);
  expect(await next.Account.delete("bad")).toBe(true);
  await cluster.store.stop();
});

test("a constructor gets the id, and its effects count only when it creates the object", async () => {
  class Session {
    visits = 0;
    readonly id: string;
    constructor(id: string) {
      this.id = id;
      schedule(this, "expire", { in: 1_000 });
    }
    visit(count: number) {
      if (count > 0) this.visits += count;
      return this.id;
    }
    expire() {
      deleteObject(this);
    }
  }
  await using app = await openInMemory({ Session }, { objectCacheBytes: 0 });
  expect(await app.Session.get("a").visit(0)).toBe("a");
  expect(await all(app.Session.timers("a"))).toEqual([]);
  for (const id of ["a", "b", "c", "a"]) await app.Session.get(id).visit(1);
  expect(await all(app.Session.timers("a"))).toHaveLength(1);
  await app.clock.advance(1_000);
  expect((await app.Session.list()).ids).toEqual([]);
});

test("cold calls share their loads and commits", async () => {
  const cluster = new MemoryCluster();
  const ids = Array.from({ length: 200 }, (_, id) => `${id}`);
  const writer = await cluster.openMany({ Account });
  await Promise.all(ids.map((id) => writer.Account.get(id).add(1)));
  const cold = await cluster.openMany({ Account });
  const entries = async () => (await cluster.store.read({ ask: "consumers" })).index;
  const before = await entries();
  await Promise.all(ids.map((id) => cold.Account.get(id).transfer(`to ${id}`, 1)));
  expect((await entries()) - before).toBe(1);
  await cluster.store.stop();
});

test("what cannot work is refused with its cause", async () => {
  await using app = await openInMemory({ Actor });
  expect(() => app.Actor.get(7 as never)).toThrow("id: expected a string, got 7");
  expect(() => app.Actor.get("")).toThrow("id: expected 1 character or more");
  expect(() => app.Actor.get("a", { idempotencykey: "k" } as never)).toThrow("did you mean idempotencyKey?");
  expect(() => objectOf(Actor, "a")).toThrow("objectOf() works only while a method");
  script = () => attempt(() => objectOf(Account, "a"));
  await expect(app.Actor.get("a").run()).rejects.toThrow("is not among the classes that were passed to open()");
  script = () => Object.assign(objectOf(Actor, "b"), { notes: [] });
  await expect(app.Actor.get("a").run()).rejects.toThrow("notes: a result of objectOf() has only the object's methods");
  script = () => Reflect.get(objectOf(Actor, "b"), "notes");
  await expect(app.Actor.get("a").run()).rejects.toThrow("notes: a result of objectOf() has only the object's methods");
  script = (self) => self.notes.push(objectOf(Actor, "b"));
  await expect(app.Actor.get("a").run()).rejects.toThrow(/notes\[0\]: a result of objectOf.*use the object's id/);
  await expect(app.Actor.list({ prefx: "a" } as never)).rejects.toThrow("did you mean prefix?");
  await expect(openInMemory({ stop: Actor })).rejects.toThrow("needs the name stop for itself");
  await expect(openInMemory({ "a/b": Actor })).rejects.toThrow("expected an identifier");
  await expect(openInMemory(Actor as never)).rejects.toThrow("expected classes by name");
});

test("a method may make up the ids of new objects", async () => {
  await using app = await openInMemory({ Actor, Account }, { objectCacheBytes: 0 });
  await app.Account.get("stored").add(5);
  await app.Account.get("evicts it").add(1);
  let runs = 0;
  script = (self, isLater) => {
    runs++;
    for (let at = 0; at < 50; at++) objectOf(Account, `new ${runs} ${at}`).add(1);
    if (!isLater) schedule(self, "run", { in: 1 }, true);
    return objectOf(Account, "stored").add(1);
  };
  expect(await app.Actor.get("a").run()).toBe(6);
  expect(runs).toBeLessThan(110);
  await app.clock.advance(1);
  expect((await app.Account.list({ prefix: "new" })).ids).toHaveLength(100);
  expect(await app.Account.get("stored").total()).toBe(7);
});

test("a method that needs another stored object in each run gets it while it waits, or is refused in the end", async () => {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Actor, Account }, { cacheBytes: 0 });
  await Promise.all(Array.from({ length: 2_200 }, (_, id) => app.Account.get(`${id}`).add(1)));
  await app.Actor.get("a").note(1);
  let runs = 0;
  script = () => objectOf(Account, `${runs++}`).add(1);
  await expect(app.Actor.get("a").run()).rejects.toThrow("was interrupted 2048 times");
  expect(await app.Account.get("0").total()).toBe(1);
  const other = await cluster.openMany({ Actor, Account }, { answersAtOnce: true });
  runs = 0;
  expect([await other.Actor.get("a").run(), runs]).toEqual([2, 3]);
  await cluster.store.stop();
});

test.each([
  ["fixed", () => "new"],
  ["made-up", (run: number) => `new ${run}`],
])("no run sees a stored object as new after it has created one with a %s id", async (_, idIn) => {
  await using app = await openInMemory({ Actor, Account }, { objectCacheBytes: 0 });
  await app.Account.get("stored").add(5);
  await app.Account.get("evicts it").add(1);
  const seen = new Set<number>();
  let runs = 0;
  script = () => {
    objectOf(Account, idIn(runs++)).add(1);
    seen.add(objectOf(Account, "stored").total());
  };
  await Promise.all(["a", "b", "c"].map((id) => app.Actor.get(id).run()));
  expect([...seen]).toEqual([5]);
});

test("a method that catches the interruption for a load runs again", async () => {
  const cluster = new MemoryCluster();
  await using first = await cluster.openMany({ Account });
  await first.Account.get("rich").add(10);
  await using cold = await cluster.openMany({ Account });
  expect(await cold.Account.get("collector").collect(["poor", "rich"], 4)).toBe("rich");
  expect(await cold.Account.get("collector").totalOf(["rich", "escrow"])).toBe(10);
});
