import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { access } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { RaftError } from "../../../src/base/errors/errors.ts";
import { withTimeout } from "../../../src/base/time/with-timeout.ts";
import { prepareStart } from "../../../src/cluster/archive/restoring/prepare-start.ts";
import { restoreArchive } from "../../../src/cluster/archive/restoring/restore-archive.ts";
import { openArchiver } from "../../../src/cluster/archive/writing/open-archiver.ts";
import { openWriters } from "../../../src/cluster/archive/writing/open-writers.ts";
import { newIdentity } from "../../../src/cluster/directory/identity.ts";
import { IDENTITY_FILE, readIdentity, writeIdentity } from "../../../src/cluster/directory/identity-file.ts";
import { beginRestore } from "../../../src/cluster/directory/unfinished-restore.ts";
import { lockDirectory } from "../../../src/storage/lock/directory-lock.ts";
import { temporaryFolder } from "../../storage/fixtures/stores.ts";
import { World } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));
vi.mock("node:fs/promises", async (original) => {
  const fs = await original<typeof import("node:fs/promises")>();
  return { ...fs, access: vi.fn(fs.access) };
});
// No wait times out unless a test says so.
vi.mock("../../../src/base/time/with-timeout.ts", () => ({
  withTimeout: vi.fn((promise: Promise<unknown>) => promise),
}));

const SETTINGS = { everyMs: 1_000, retainMs: Number.POSITIVE_INFINITY, maxLogBytes: 0 };

/** An empty directory, and an archive in a folder that has data. */
async function place() {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const [url, directory] = [join(path, "archive"), join(path, "data")];
  mkdirSync(directory);
  const world = new World(1);
  await world.started(world.newDirectory());
  for (const [name, bytes] of world.store.files) {
    mkdirSync(dirname(join(url, name)), { recursive: true });
    writeFileSync(join(url, name), bytes);
  }
  const prepare = (restore: boolean | "required", log: (message: string) => void = expect.unreachable) =>
    prepareStart({ ...SETTINGS, url, restore }, directory, { peers: undefined, findKind: async () => "objects" }, log);
  return { url, directory, prepare, isTakenOver: () => existsSync(join(url, "takeovers")) };
}

test("an interrupted restore is left for the start to report, unless the archive is to be restored", async () => {
  const { directory, prepare } = await place();
  await expect(prepare(false)).rejects.toMatchObject({ code: "ERR_ARCHIVE_MISMATCH" });
  beginRestore(directory, { peers: ["a"] });
  await expect(prepare(false)).resolves.toBeUndefined();
});

test("a required restore refuses an empty archive, unless the directory has a cluster, and creates nothing", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const settings = { ...SETTINGS, url: join(path, "mistyped"), restore: "required" } as const;
  const prepare = (directory: string) =>
    prepareStart(settings, directory, { peers: undefined, findKind: async () => "objects" }, expect.unreachable);
  await expect(prepare(join(path, "data"))).rejects.toMatchObject({
    code: "ERR_ARCHIVE_MISMATCH",
    message: expect.stringMatching(/mistyped is empty.*first deploy .* needs archive.restore: true/),
  });
  expect(readdirSync(path)).toEqual([]);
  writeIdentity(path, newIdentity(["a"]));
  await expect(prepare(path)).resolves.toBeUndefined();
});

test("nothing is restored into a directory whose cluster.json is damaged", async () => {
  const { directory, prepare, isTakenOver } = await place();
  writeFileSync(join(directory, IDENTITY_FILE), "{");
  await prepare(true);
  expect([readdirSync(directory), isTakenOver()]).toEqual([[IDENTITY_FILE], false]);
});

test("nothing is restored into a directory whose disk does not answer", async () => {
  const { directory, prepare, isTakenOver } = await place();
  vi.mocked(access).mockReturnValueOnce(new Promise(() => {}));
  vi.mocked(withTimeout).mockResolvedValueOnce(undefined);
  await prepare(true);
  expect([readdirSync(directory), isTakenOver()]).toEqual([[], false]);
});

test("a cluster that another process creates just before the restore is kept", async () => {
  const { directory, prepare, isTakenOver } = await place();
  const identity = newIdentity(["a"]);
  await prepare(true, () => writeIdentity(directory, identity));
  expect([readIdentity(directory).cluster, isTakenOver()]).toEqual([identity.cluster, false]);
});

test("a directory with other files is refused, so that no empty cluster is created there", async () => {
  const { directory, prepare, isTakenOver } = await place();
  writeFileSync(join(directory, "notes.txt"), "");
  await expect(prepare(true, () => {})).rejects.toThrow("is not empty: it contains notes.txt");
  expect(isTakenOver()).toBe(false);
});

test("a restore whose signal is aborted already does not use the archive", async () => {
  const { url, directory, isTakenOver } = await place();
  const admit = vi.fn();
  const options = { peers: undefined, takeOver: true, admit, signal: AbortSignal.abort() };
  await expect(restoreArchive(url, directory, options)).rejects.toMatchObject({ code: "ERR_ABORTED" });
  expect(admit).not.toHaveBeenCalled();
  expect([readdirSync(directory), isTakenOver()]).toEqual([[], false]);
});

test("a backup that fails is reported, and leaves no base", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const [identity, url, reported] = [newIdentity(["a"]), join(path, "archive"), Promise.withResolvers<RaftError>()];
  writeIdentity(path, identity);
  const stored = async () => ({ identity, present: { [identity.cluster]: path } });
  const archiver = await openArchiver({
    settings: { ...SETTINGS, url, restore: false },
    log: { committed: 2, required: 2, hasProposals: false, read: async () => undefined, hold() {} },
    machine: undefined,
    stored,
    writers: await openWriters(stored),
    report: (_, error) => reported.resolve(error),
    onTakeover() {},
  });
  const begun = archiver.begin();
  const { message } = await reported.promise;
  await Promise.all([archiver.stop(false), begun]);
  expect(message).toContain("none of its peers has ever run");
  expect(existsSync(join(url, "bases"))).toBe(false);
});

test("the archiver of a directory without a readable store opens, so that the start reports the stores", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const [identity, url] = [newIdentity(["a"]), join(path, "archive")];
  writeIdentity(path, identity);
  const stored = async () => ({ identity, present: { [identity.cluster]: path } });
  const lock = await lockDirectory(path);
  onTestFinished(() => lock.release());
  await (await openWriters(stored)).record(url, { term: 1, lastIndex: 2 });
  const opening = openArchiver({
    settings: { ...SETTINGS, url, restore: false },
    log: { committed: 0, required: 0, hasProposals: false, read: async () => undefined, hold() {} },
    machine: undefined,
    stored,
    writers: await openWriters(stored),
    report() {},
    onTakeover() {},
  });
  await expect(opening.then((archiver) => archiver.stop(false))).resolves.toBeUndefined();
});
