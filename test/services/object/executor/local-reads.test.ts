import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { find, objectOf } from "../../../../src/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

class Note {
  static reads = ["lengths"] as const;
  text = "";
  set(text: string) {
    this.text = text;
  }
  lengths(...others: string[]): number[] {
    return [this.text.length, ...others.flatMap((id) => objectOf(Note, id).lengths())];
  }
}

test("a local read loads small and large objects while a commit waits, and does not see that commit", async () => {
  const cluster = new MemoryCluster();
  const writer = await cluster.openMany({ Note });
  await Promise.all([writer.Note.get("a").set("x"), writer.Note.get("large").set("x".repeat(400_000))]);
  const app = await cluster.openMany({ Note });
  let release = () => {};
  const isHeld = new Promise<void>((held) => {
    cluster.fault = (apply) => {
      held();
      return new Promise<void>((resolve) => (release = resolve)).then(apply);
    };
  });
  const write = app.Note.get("new", { timeoutMs: 60_000 }).set("xy");
  await isHeld;
  const local = app.Note.get("a", { consistency: "local", timeoutMs: 20_000 });
  expect(await local.lengths("large", "new")).toEqual([1, 400_000, 0]);
  release();
  await write;
  expect(await local.lengths("new")).toEqual([1, 2]);
  await cluster.store.stop();
});

test("a local read stops loading its objects once it is settled", async () => {
  const cluster = new MemoryCluster();
  const controller = new AbortController();
  let runs = 0;
  class Reader {
    static reads = ["read"] as const;
    read(): void {
      if (++runs === 10) controller.abort();
      for (let id = 0; id < 100; id++) objectOf(Note, `${id}`).lengths();
    }
  }
  await using app = await cluster.openMany({ Note, Reader });
  const [held, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  cluster.fault = (apply) => {
    held.resolve();
    return released.promise.then(apply);
  };
  const write = app.Note.get("new", { timeoutMs: 60_000 }).set("xy");
  await held.promise;
  const read = app.Reader.get("a", { consistency: "local", timeoutMs: 20_000, signal: controller.signal }).read();
  await expect(read).rejects.toMatchObject({ code: "ERR_ABORTED" });
  await setImmediate();
  released.resolve();
  await write;
  expect(runs).toBe(10);
});

test.each([true, false])(
  "a local read with a query is answered while a commit waits; the store answers waiting methods: %s",
  async (answersAtOnce) => {
    class Ticket {
      static indexes = { byStatus: ["status"] } as const;
      static reads = ["count"] as const;
      status = "new";
      set(status: string): void {
        this.status = status;
      }
      count(status: string): number {
        return find(Ticket, "byStatus", { where: [status] }).items.length;
      }
    }
    const cluster = new MemoryCluster();
    await using app = await cluster.openMany({ Ticket }, { answersAtOnce });
    await app.Ticket.get("a").set("open");
    const { held, release } = cluster.holdNext();
    const write = app.Ticket.get("b", { timeoutMs: 60_000 }).set("open");
    await held;
    const local = app.Ticket.get("a", { consistency: "local", timeoutMs: 20_000 });
    expect(await Promise.all([local.count("open"), local.count("closed")])).toEqual([1, 0]);
    release();
    await write;
  },
);

test("a local read that cannot be answered holds up no other", async () => {
  const cluster = new MemoryCluster();
  const writer = await cluster.openMany({ Note });
  await Promise.all(["cached", "stored"].map((id) => writer.Note.get(id).set(id)));
  const app = await cluster.openMany({ Note });
  await app.Note.get("cached").lengths();
  const { held, release } = cluster.holdNext();
  const write = app.Note.get("new", { timeoutMs: 60_000 }).set("xy");
  await held;
  // The replica no longer has this object in the executor's version.
  await writer.Note.get("changed").set("x");
  const [first, ...others] = ["changed", "cached", "stored"].map((id) =>
    app.Note.get(id, { consistency: "local", timeoutMs: 20_000 }).lengths(),
  );
  expect(await Promise.all(others)).toEqual([[6], [6]]);
  release();
  expect([await write, await first]).toEqual([undefined, [1]]);
  await cluster.store.stop();
});

test("a local read does not mix objects from before and after a commit that ends while it loads them", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Note }, { runTimers: false });
  const first = cluster.holdNext();
  const writes = ["a", "b"].map((id) => app.Note.get(id, { timeoutMs: 60_000 }).set("x"));
  await first.held;
  const second = cluster.holdNext();
  writes.push(app.Note.get("c", { timeoutMs: 60_000 }).set("x"));
  const loaded = Promise.withResolvers<void>();
  // The read has got "a" from before the commit. The executor moves on, and waits for its next one.
  cluster.beforeAnswer = async () => {
    first.release();
    await second.held;
    loaded.resolve();
  };
  const read = app.Note.get("a", { consistency: "local", timeoutMs: 60_000 }).lengths("b");
  await loaded.promise;
  await read.finally(second.release);
  await Promise.all(writes);
  expect(await read).toEqual([1, 1]);
});
