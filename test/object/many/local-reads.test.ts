import { expect, test } from "vitest";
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
