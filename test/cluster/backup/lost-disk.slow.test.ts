import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { rebuildPeers } from "../../../src/cluster/backup/rebuild.ts";
import { raftError, startCluster } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, get, put } from "../../actors/fixtures/directories.ts";

test("two voters recover from a lost disk by a rebuild that names the empty folder", async () => {
  const [a, b] = emptyDirectories();
  const first = await startCluster({ directories: [a, b] });
  await put(first, "kept");
  await first.stop();
  rmSync(b, { recursive: true });
  mkdirSync(b);
  const refusal = await raftError(startCluster({ directories: [a, b] }));
  expect((await raftError(rebuildPeers(a, ["p2"]))).code).toBe("ERR_DIRECTORY_ABSENT");
  expect((await raftError(rebuildPeers([a, b], ["p1", "p2"]))).code).toBe("ERR_INVALID_OPTION");
  expect(readdirSync(b)).toEqual([]);

  expect(await rebuildPeers([a, b], ["p2"])).toMatchObject([{ peer: "p2", from: "p1" }]);
  expect(await get(await startCluster({ directories: [a, b] }))).toBe("kept");
  expect(refusal.message).toContain("flotilla rebuild");
});
