import { cpSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { expect, test } from "vitest";
import { allUp, raftError, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, get, put } from "../../actors/fixtures/directories.ts";

/** The files below a folder that say which stores belong to the cluster, with their contents. */
function recordsIn(root: string): string[][] {
  return readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((name) => ["cluster.json", "cluster.spare", "watermarks"].includes(basename(name)))
    .sort()
    .map((name) => [name, readFileSync(join(root, name), "utf8")]);
}

function swap(one: string, other: string): void {
  renameSync(one, `${one}.swapped`);
  renameSync(other, one);
  renameSync(`${one}.swapped`, other);
}

test.each(["directory", "directories"])(
  "with %s, a copy still starts after it was refused beside a later folder",
  async (option) => {
    const directories = emptyDirectories();
    const [options, root, later] =
      option === "directory"
        ? [{ directory: directories[0] }, directories[0], "p3"]
        : [{ directories }, dirname(directories[0]), "c"];
    const first = await startCluster(options);
    await allUp(first);
    await put(first, "copied");
    await first.stop();
    const aside = temporaryFolder();
    cpSync(root, aside, { recursive: true });
    const second = await startCluster(options);
    await allUp(second);
    await second.replacePeer("p1");
    await put(second, "later");
    await second.stop();

    swap(root, aside);
    swap(join(root, later), join(aside, later));
    const before = recordsIn(root);
    expect(await raftError(startCluster(options))).toMatchObject({ code: "ERR_STORAGE_LOST" });
    expect(recordsIn(root)).toEqual(before);

    swap(join(root, later), join(aside, later));
    const third = await startCluster(options);
    await allUp(third);
    expect(await get(third)).toBe("copied");
  },
);
