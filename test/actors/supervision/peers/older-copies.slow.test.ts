import * as fs from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { backup } from "../../../../src/actors/app/backups.ts";
import { Supervisor } from "../../../../src/actors/app/supervisor.ts";
import { WATERMARK_FILE } from "../../../../src/cluster/directory/watermark-file.ts";
import { until } from "../../../soak/load.ts";
import { allUp, applied, raftError, startCluster, temporaryFolder } from "../../fixtures/cluster.ts";
import { emptyDirectories, get, put } from "../../fixtures/directories.ts";

const PEERS = ["p1", "p2", "p3"];

/** Copies folders. @returns a function that puts the copies back. */
function remember(...folders: string[]): () => void {
  const aside = temporaryFolder();
  for (const [at, folder] of folders.entries()) fs.cpSync(folder, join(aside, `${at}`), { recursive: true });
  return () => {
    for (const [at, folder] of folders.entries()) {
      // Renamed, since a running cluster may be writing its watermarks into the folder.
      fs.renameSync(folder, join(aside, `${at}.later`));
      fs.renameSync(join(aside, `${at}`), folder);
    }
  };
}

const givenUp = (cluster: Supervisor, id: string) =>
  until(`${id} is given up`, async () => (await cluster.peer(id).status()).state === "given-up");

describe.each(["directory", "directories"])("with %s", (layout) => {
  function place() {
    const paths = emptyDirectories();
    const options = layout === "directory" ? { directory: paths[0] } : { directories: paths };
    const folders = PEERS.map((id, at) => join(paths[layout === "directory" ? 0 : at] as string, id));
    const run = async (value: string, without?: string) => {
      const cluster = await startCluster(options);
      await allUp(cluster);
      if (without !== undefined) await cluster.peer(without).stop();
      const { index } = await put(cluster, value);
      for (const peer of cluster.peers) if (peer.id !== without) await applied(peer, index);
      await cluster.stop();
    };
    return { options, folders: folders as [string, string, string], run };
  }

  test("a store that goes back in time while the cluster runs is given up, and the others serve", async () => {
    const { options, folders } = place();
    const cluster = await startCluster({ ...options, repair: false });
    const p3 = cluster.peer("p3");
    await allUp(cluster);
    await cluster.transferLeadership("p1");
    await p3.pause();
    const putBack = remember(folders[2]);
    await p3.resume();
    await applied(p3, (await put(cluster, "later")).index);
    await p3.stop();
    putBack();
    for (const _attempt of [1, 2]) {
      expect(await raftError(p3.start())).toMatchObject({
        code: "ERR_STORAGE_LOST",
        message: expect.stringContaining("has gone back in time"),
      });
      await givenUp(cluster, "p3");
    }
    await put(cluster, "last");
  });

  test("one that goes back between two runs is repaired", async () => {
    const { options, folders, run } = place();
    await run("first");
    const putBack = remember(folders[0]);
    await run("second");
    putBack();
    const cluster = await startCluster({ ...options, repair: true });
    await until("p1 is replaced", async () => cluster.configuration.voters.includes("p1-r1"));
    expect(await get(cluster)).toBe("second");
  });

  test("two older stores neither serve nor make a backup, but a complete older copy opens", async () => {
    const { options, folders, run } = place();
    await run("first");
    const [putBackTwo, putBackAll] = [remember(folders[0], folders[1]), remember(...folders)];
    await run("second", "p3");
    putBackTwo();
    expect((await raftError(Supervisor.start(options))).message).toContain("has gone back in time");
    const file = join(temporaryFolder(), "backup");
    const refusal = await raftError(backup(options.directory ?? options.directories, file));
    expect(refusal.message).toContain("has gone back in time");
    putBackAll();
    expect(await get(await startCluster(options))).toBe("first");
  });

  test("a store that has lost its end without a trace does not outvote the best log", async () => {
    const { options, folders, run } = place();
    await run("first");
    const putBack = remember(folders[0]);
    await run("second", "p2");
    putBack();
    // p1 and p2 are a majority without the write, and the first to campaign. Only p3 has it.
    for (const folder of folders) fs.rmSync(join(folder, WATERMARK_FILE));
    expect(await get(await startCluster(options))).toBe("second");
  });
});
