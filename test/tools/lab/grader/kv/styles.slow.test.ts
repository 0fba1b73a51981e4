import { describe, expect, inject, it } from "vitest";
import { runServiceSearch } from "../../../../../src/tools/lab/grader/kv/search.ts";
import { isSoak } from "../../../../built/seed.ts";
import { editedKv } from "../fixtures/kv/edited.ts";
import { KV_STYLES } from "../fixtures/kv/styles.ts";
import { grade, playOf } from "./grade.ts";

const ON_SNAPSHOTS = "SnapshotUnreliableRecoverConcurrentPartition4B";

describe("a correct service passes short searches and some of the lab's tests, if it", { timeout: 300_000 }, () => {
  it.each(Object.entries(KV_STYLES))("%s", async (style, edits) => {
    const load = editedKv(edits);
    for (const part of ["4A", "4B"] as const) {
      // Runs 21 and 22 are the ones that measure the speed.
      const search = { name: `Search${part}`, title: "", part, peers: 3, runs: isSoak() ? 50 : 22 };
      expect((await runServiceSearch(search, inject("seed"), playOf(load))).failure?.message, part).toBeUndefined();
    }
    const longer = isSoak() || /snapshot|module/.test(style) ? [ON_SNAPSHOTS] : [];
    for (const name of ["OnePartition4A", "SnapshotRPC4B", ...longer]) {
      expect((await grade(name, load, inject("seed"))).failure?.message, name).toBeUndefined();
    }
  });
});
