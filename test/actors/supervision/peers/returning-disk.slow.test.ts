import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { allUp, Recorder, startCluster } from "../../fixtures/cluster.ts";
import { emptyDirectories, get, put, unmount } from "../../fixtures/directories.ts";

test("a store that was damaged while its disk was absent is verified before it is opened", async () => {
  const directories = emptyDirectories();
  const supervisor = await startCluster({ directories, repair: false });
  const recorder = new Recorder(supervisor);
  await allUp(supervisor);
  await put(supervisor, "kept");
  const mount = unmount(directories[1]);
  await recorder.wait("directory-absent");
  // LMDB would read beyond the end of the file, and that ends the process.
  const file = join(`${directories[1]}.away`, "p2", "data.mdb");
  writeFileSync(file, readFileSync(file).subarray(0, 8_192));
  mount();
  expect(await recorder.wait("given-up")).toMatchObject({ peer: "p2", error: { code: "ERR_STORAGE_CORRUPT" } });
  expect(await get(supervisor)).toBe("kept");
});
