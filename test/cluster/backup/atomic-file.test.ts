import fs from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { AtomicFile } from "../../../src/cluster/backup/atomic-file.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

/** @returns the file's mode while it was written. */
async function write(target: string): Promise<number> {
  const file = new AtomicFile(target, true);
  await file.write((handle) => handle.writeFile("a failed attempt"));
  const [{ mode }] = await file.write((handle) => handle.writeFile("new").then(() => handle.stat()));
  await file.finish();
  return mode & 0o777;
}

describe.skipIf(process.platform === "win32")("an atomic file", () => {
  test.each([0o600, 0o400, 0o640, 0o666])("keeps the mode %i of the file that it replaces", async (mode) => {
    const file = join(temporaryFolder(), "file");
    fs.writeFileSync(file, "old");
    fs.chmodSync(file, mode);
    expect([await write(file), fs.statSync(file).mode & 0o777]).toEqual([mode, mode]);
    expect(fs.readFileSync(file, "utf8")).toBe("new");
  });

  test("is written through a link, whether its target exists or not", async () => {
    const folder = temporaryFolder();
    fs.mkdirSync(join(folder, "disk/links"), { recursive: true });
    fs.symlinkSync("disk/links", join(folder, "links"));
    const link = join(folder, "links/latest");
    fs.symlinkSync("../file", link);
    for (const _ of ["absent", "present"]) {
      await write(link);
      expect([fs.readlinkSync(link), fs.readFileSync(join(folder, "disk/file"), "utf8")]).toEqual(["../file", "new"]);
    }
  });

  test.each(["new/", "new/."])("is not created for %s", async (name) => {
    const folder = temporaryFolder();
    await expect(write(`${folder}/${name}`)).rejects.toThrow(`${name} names a folder`);
    expect(fs.readdirSync(folder)).toEqual([]);
  });
});
