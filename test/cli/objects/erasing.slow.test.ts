import { execFile } from "node:child_process";
import { readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test, vi } from "vitest";
import { emit, enqueue, open, schedule } from "../../../src/index.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { command } from "../../built/command.ts";

const ADDRESS = "12 Rue des Lilas";

class Customer {
  static indexes = { byAddress: ["address"] } as const;
  address = "";

  move(address: string) {
    this.address = address;
    emit({ address });
    schedule(this, "move", { in: 3_600_000 }, address);
    enqueue("letter", address);
    return address;
  }

  where() {
    return this.address;
  }
}

const flotilla = async (...args: string[]) =>
  (await promisify(execFile)(process.execPath, [command(), ...args])).stdout;

const filesWith = (text: string, folder: string) =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).includes(text))
    .map(({ name }) => name);

test("after the manual's procedure, a deleted customer's address is in no store, export, backup or archive", async () => {
  const folder = temporaryFolder();
  const [old, fresh, file] = ["old", "new", "data.jsonl"].map((name) => join(folder, name)) as [string, string, string];
  const exported = () => flotilla("objects", old, "--export", "-");
  const [oldArchive, archive] = [join(folder, "old-archive"), join(folder, "archive")];
  {
    const options = { directory: old, archive: oldArchive, eventRetentionMs: 1_000, idempotencyMs: 1_000 };
    await using app = await open({ Customer }, options);
    await app.Customer.get("ada", { idempotencyKey: "k" }).move(ADDRESS);
    await app.Customer.get("bob").move("7 Elm Street");
    await app.Customer.delete("ada");
    expect(await exported()).toContain(ADDRESS);
    await app.work("letter", () => {});
    await vi.waitFor(async () => expect(await exported()).not.toContain(ADDRESS), { timeout: 60_000, interval: 500 });
  }
  expect(filesWith(ADDRESS, old)).not.toEqual([]);

  await flotilla("objects", old, "--export", file);
  await flotilla("objects", fresh, "--import", file);
  expect(filesWith("7 Elm Street", fresh)).not.toEqual([]);
  expect(filesWith(ADDRESS, fresh)).toEqual([]);
  rmSync(old, { recursive: true });
  renameSync(fresh, old);

  await expect(open({ Customer }, { directory: old, archive: oldArchive })).rejects.toMatchObject({
    code: "ERR_ARCHIVE_MISMATCH",
  });
  {
    await using app = await open({ Customer }, { directory: old, archive, eventRetentionMs: 1_000 });
    expect(await app.Customer.get("bob").where()).toBe("7 Elm Street");
    await flotilla("backup", old, join(folder, "backup"));
    await app.archived({ timeoutMs: 60_000 });
  }
  rmSync(oldArchive, { recursive: true });
  // An archive is compressed, so only a restore shows what it holds.
  await flotilla("restore", archive, join(folder, "copy"), "--peers", "1");
  expect(filesWith("7 Elm Street", join(folder, "copy"))).not.toEqual([]);
  expect(filesWith("7 Elm Street", folder)).toEqual(expect.arrayContaining(["backup", "data.jsonl"]));
  expect(filesWith(ADDRESS, folder)).toEqual([]);
});

test("an import keeps the age of events", async () => {
  const folder = temporaryFolder();
  const [old, fresh, file] = ["old", "new", "data.jsonl"].map((name) => join(folder, name)) as [string, string, string];
  const start = (directory: string) => open({ Customer }, { directory, peers: 1, eventRetentionMs: 3_600_000 });
  const timeIn = async (directory: string) =>
    (await flotilla("objects", directory, "--export", "-")).match(/"type":"event".*"time":(\d+)/)?.[1];
  {
    await using app = await start(old);
    await app.Customer.get("ada").move(ADDRESS);
  }
  await flotilla("objects", old, "--export", file);
  await flotilla("objects", fresh, "--import", file);
  await (await start(fresh)).stop();
  expect(await timeIn(old)).toBeDefined();
  expect(await timeIn(fresh)).toBe(await timeIn(old));
});
