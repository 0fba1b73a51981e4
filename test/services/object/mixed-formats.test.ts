import { expect, test, vi } from "vitest";
import { ROW_PREFIX } from "../../../src/services/object/store/keys.ts";
import { ABSENT, type View } from "../../../src/services/object/store/protocol.ts";
import { MemoryCluster } from "./memory-cluster.ts";

// With `attach`, an executor may use the store of a process that runs another version of flotilla.

class List {
  items: string[] = [];

  fill(count: number): void {
    this.items = Array.from({ length: count }, (_, at) => `item ${at}`);
  }

  count(): number {
    return this.items.length;
  }
}

/** Makes the store answer as one before format 4 does, until the returned function is called. */
function poseAsEarlier({ store }: MemoryCluster): () => void {
  const read = store.read.bind(store);
  const spy = vi.spyOn(store, "read").mockImplementation(async (query, options) => {
    const result = await read<object>(query, options);
    Reflect.deleteProperty(result.answer, "format");
    return result;
  });
  return () => spy.mockRestore();
}

function smallObjectsIn({ store }: MemoryCluster): string[] {
  const keys = Array.from(store.state.entries({ prefix: ROW_PREFIX }), ([key]) => key);
  return keys.filter((key) => key.endsWith("\0")).map((key) => key.slice(ROW_PREFIX.length, -1));
}

/** Asks as an executor before format 4 does. */
async function earlierView({ store }: MemoryCluster, since: string, ...objects: string[]): Promise<View> {
  const needs = { objects: objects.map((object) => [object, ""]), receipts: [], classes: [], dueBy: undefined };
  return (await store.read<View>({ ask: "view", since, ...needs })).answer;
}

test("an executor writes only rows to an earlier store, and converts an object at its next write to a present one", async () => {
  const cluster = new MemoryCluster();
  const upgrade = poseAsEarlier(cluster);
  await using app = await cluster.openMany({ List });
  expect(await app.List.get("untouched").count()).toBe(0);
  for (const count of [1, 1_000, 2]) {
    for (const id of ["read", "written"]) await app.List.get(id).fill(count);
    expect(smallObjectsIn(cluster)).toEqual([]);
  }
  expect((await earlierView(cluster, ABSENT, "List/read")).pages[0]?.[2]).toContain("item 1");

  upgrade();
  await using other = await cluster.openMany({ List });
  expect(await other.List.get("read").count()).toBe(2);
  expect(smallObjectsIn(cluster)).toEqual([]);
  await app.List.get("written").fill(3);
  expect(smallObjectsIn(cluster)).toEqual(["List/written"]);
  expect(await other.List.get("written").count()).toBe(3);
});

test("an earlier executor is told to upgrade when it loads a small object, or when one changes", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ List });
  await app.List.get("a").fill(1_000);
  const { version } = await earlierView(cluster, ABSENT, "List/a");
  await app.List.get("a").fill(1);
  const advice = /a newer version of flotilla .* upgrade it/;
  await expect(earlierView(cluster, version)).rejects.toThrow(advice);
  await expect(earlierView(cluster, "unknown", "List/a")).rejects.toThrow(advice);
});

test("eventRetentionMs is refused while the store is an earlier one", async () => {
  const cluster = new MemoryCluster();
  poseAsEarlier(cluster);
  await expect(cluster.openMany({ List }, { eventRetentionMs: 1 })).rejects.toThrow(/upgrade flotilla in one deploy/);
});
