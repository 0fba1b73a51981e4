import { describe, expect, inject, it } from "vitest";
import { runServiceSearch } from "../../../../../src/tools/lab/grader/kv/search.ts";
import { editedKv } from "../fixtures/kv/edited.ts";
import { KV_STYLES } from "../fixtures/kv/styles.ts";
import { grade, playOf } from "./grade.ts";

describe("a correct service passes short searches and some of the lab's tests, if it", { timeout: 300_000 }, () => {
  it.each(Object.entries(KV_STYLES))("%s", async (_, edits) => {
    const load = editedKv(edits);
    for (const part of ["4A", "4B"] as const) {
      const search = { name: `Search${part}`, title: "", part, peers: 3, runs: 50 };
      expect((await runServiceSearch(search, inject("seed"), playOf(load))).failure?.message, part).toBeUndefined();
    }
    for (const name of ["OnePartition4A", "SnapshotRPC4B", "SnapshotUnreliableRecoverConcurrentPartition4B"]) {
      expect((await grade(name, load, inject("seed"))).failure?.message, name).toBeUndefined();
    }
  });
});
