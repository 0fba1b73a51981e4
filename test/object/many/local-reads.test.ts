import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { deferred } from "../../../src/base/deferred.ts";
import { objectOf } from "../../../src/index.ts";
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
  const [held, released] = [deferred<void>(), deferred<void>()];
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
