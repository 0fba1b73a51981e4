import { spawnSync } from "node:child_process";
import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { durableKeyValueMap, Supervisor, type SupervisorOptions } from "../../../../src/index.ts";
import { type Holder, holderHere } from "../../../../src/storage/lock/holder.ts";
import { LARGE_STORE_BYTES } from "../../../../src/storage/suspect-store.ts";
import { PATIENT, temporaryFolder } from "../../fixtures/cluster.ts";
import { emptyDirectories, unmount } from "../../fixtures/directories.ts";
import { DAMAGED, damageMiddle, fill, keepLog, textOf } from "../../fixtures/verified-stores.ts";

const CORRUPT = { code: "ERR_STORAGE_CORRUPT" };

const start = (options: SupervisorOptions) => Supervisor.start({ ...options, machine: durableKeyValueMap });

/** Makes a store count as large, with a sparse file. */
function enlarge(store: string): void {
  writeFileSync(join(store, "ballast"), "");
  truncateSync(join(store, "ballast"), LARGE_STORE_BYTES);
}

/** A stopped cluster of one peer, whose store is large. */
async function largeStore() {
  const options = { directory: temporaryFolder(), peers: 1 };
  await fill(options);
  const store = join(options.directory, "p1");
  enlarge(store);
  return { options, store };
}

/** Leaves the lock of a process that has died. */
function leaveLock(directory: string, changes: Partial<Holder> = {}): void {
  const { pid } = spawnSync(process.execPath, ["--version"]);
  const holder = { ...holderHere(directory, { token: "dead", owner: "dead" }), pid, ...changes };
  writeFileSync(join(directory, "lock"), JSON.stringify(holder));
}

test("after a clean stop, a large store is verified in the background, and its damage stops the peer", async () => {
  const directory = temporaryFolder();
  await fill({ directory });
  enlarge(join(directory, "p2"));
  damageMiddle(join(directory, "p2"));
  const { logger, wait } = keepLog();
  await using supervisor = await start({ directory, logger });
  await wait(/^scrubbing has stopped p2: ERR_STORAGE_CORRUPT/);
  expect(await supervisor.query({ op: "get", key: DAMAGED }, PATIENT)).toBe(textOf(DAMAGED));
});

test("so it is after the death of a process, but not once damage has been reported", async () => {
  const { options, store } = await largeStore();
  damageMiddle(store);
  leaveLock(options.directory);
  const { logger, wait } = keepLog();
  await using supervisor = await start({ ...options, logger });
  await wait(/p1 .* is broken/);
  await supervisor.stop();
  await expect(start(options)).rejects.toMatchObject(CORRUPT);
});

test('with verify: "full", it is verified first, and deferred again once it has proved sound', async () => {
  const { options, store } = await largeStore();
  damageMiddle(store);
  await expect(start({ ...options, verify: "full" })).rejects.toMatchObject(CORRUPT);
  // The same bit is flipped back.
  damageMiddle(store);
  await (await start(options)).stop();
  const { logger, wait } = keepLog();
  await using _ = await start({ ...options, logger });
  await wait(/^the store of p1 is sound/);
});

test("after a power loss it is verified first, even if a start has failed or skipped that since", async () => {
  const { options, store } = await largeStore();
  damageMiddle(store);
  // Without a heartbeat, the lock of another boot is taken at once.
  leaveLock(options.directory, { bootId: "earlier", beat: undefined });
  await expect(start({ ...options, peers: 2 })).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
  await (await start({ ...options, verify: "ends" })).stop();
  await expect(start(options)).rejects.toMatchObject(CORRUPT);
});

test("of several disks, only one that was absent during an earlier run is verified first", async () => {
  const directories = emptyDirectories();
  await fill({ directories });
  for (const [at, directory] of directories.entries()) enlarge(join(directory, `p${at + 1}`));
  damageMiddle(join(directories[1], "p2"));
  const mount = unmount(directories[1]);
  await (await start({ directories })).stop();
  mount();
  const { logger, wait, matching } = keepLog();
  await using _ = await start({ directories, logger });
  await wait(/^the store of p[13] is sound/, 2);
  await expect.poll(() => matching(/p2 .* is broken/)).not.toEqual([]);
  expect(matching(/^scrubbing/)).toEqual([]);
});

test("when damage has stopped the only peer, a purge names it instead of timing out", async () => {
  const { options, store } = await largeStore();
  damageMiddle(store);
  await using supervisor = await start({ ...options, logger: keepLog().logger });
  supervisor.query({ op: "get", key: DAMAGED }, PATIENT).catch(() => {});
  await expect.poll(async () => (await supervisor.peer("p1").status()).state).toBe("given-up");
  await expect(supervisor.purge({ timeoutMs: 60_000 })).rejects.toMatchObject(CORRUPT);
});
