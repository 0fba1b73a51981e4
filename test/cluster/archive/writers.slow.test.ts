import { cpSync, mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { durableKeyValueMap, open, restore } from "../../../src/index.ts";
import { PATIENT, Recorder, raftError, startCluster } from "../../actors/fixtures/cluster.ts";
import {
  append,
  filesIn,
  moment,
  newDirectory,
  newPlace,
  ON_REQUEST,
  problemLog,
  restoredText,
  textOf,
} from "./fixtures/clusters.ts";

const MISMATCH = { code: "ERR_ARCHIVE_MISMATCH" };

/** Runs a cluster of one peer for one command. */
async function runOnce(directory: string, url: string, text: string): Promise<void> {
  await using cluster = await startCluster({ directory, peers: 1, verify: false, archive: url });
  await append(cluster, text);
  await cluster.archived(PATIENT);
}

test("an outdated copy, a restored copy and an empty directory are refused, and nothing changes", async () => {
  const { directory, url } = newPlace();
  const [outdated, restored, empty] = [newDirectory(), newDirectory(), newDirectory()];
  await runOnce(directory, url, "a");
  cpSync(directory, outdated, { recursive: true });
  await runOnce(directory, url, "b");
  await restore(url, restored);
  for (const other of [outdated, restored, empty]) {
    const before = [filesIn(other), filesIn(url)];
    // Only an empty directory is restored.
    const archive = { url, restore: other !== empty };
    expect(await raftError(startCluster({ directory: other, peers: 1, archive }))).toMatchObject(MISMATCH);
    expect([filesIn(other), filesIn(url)]).toEqual(before);
  }
  await runOnce(directory, url, "c");
  expect(await restoredText(url)).toBe("abc");
});

test("restore: true begins a cluster, continues its own, and takes over into an empty directory", async () => {
  const { directory, url } = newPlace();
  const archive = { url, restore: true };
  const options = [{ directory, peers: 1 }, { directory, peers: 1 }, { directory: newDirectory() }];
  for (const [run, place] of options.entries()) {
    await using cluster = await startCluster({ ...place, archive });
    await append(cluster, String(run));
    expect(await textOf(cluster)).toBe("012".slice(0, run + 1));
    await cluster.archived(PATIENT);
  }
  expect(await raftError(startCluster({ directory, peers: 1, archive }))).toMatchObject(MISMATCH);
  expect(await restoredText(url)).toBe("012");
});

test("restore: true does not take over the archive of another state machine", async () => {
  const { directory, url } = newPlace();
  await runOnce(directory, url, "a");
  const [before, archive] = [filesIn(url), { url, restore: true }];
  const durable = startCluster({ directory: newDirectory(), archive, machine: durableKeyValueMap });
  expect(await raftError(durable)).toMatchObject(MISMATCH);
  expect(await raftError(open({ Empty: class {} }, { directory: newDirectory(), archive }))).toMatchObject(MISMATCH);
  expect(filesIn(url)).toEqual(before);
});

test("a start that finds a segment missing uploads a base, and archived() waits for it", async () => {
  const { directory, url } = newPlace();
  for (const text of "abc") await runOnce(directory, url, text);
  const missing = join(url, "log", readdirSync(join(url, "log")).sort().at(-2) as string);
  rmSync(missing);
  const { logger, problems } = problemLog();
  await using cluster = await startCluster({ directory, peers: 1, archive: url, logger });
  await expect.poll(() => problems).toContainEqual(expect.stringContaining(`${missing} is missing`));
  await append(cluster, "d");
  await cluster.archived(PATIENT);
  expect(await restoredText(url)).toBe("abcd");
});

test("a writer that is taken over under load stops, and loses nothing that was archived", async () => {
  const { directory, url } = newPlace();
  const { logger, problems } = problemLog();
  const old = await startCluster({ directory, logger, archive: { url, everyMs: 20 } });
  const { ended } = new Recorder(old);
  let archived = "";
  const failure = raftError(
    (async () => {
      for (;;) {
        await append(old, "x");
        await old.archived(PATIENT);
        archived += "x";
      }
    })(),
  );
  await expect.poll(() => archived.length).toBeGreaterThan(3);
  const successor = await startCluster({ directory: newDirectory(), peers: 1, archive: { url, restore: true } });
  await Promise.all([failure, ended]);
  expect([archived, `${archived}x`]).toContain(await textOf(successor));
  expect(await raftError(old.propose({ op: "get", key: "k" }))).toMatchObject({ code: "ERR_STOPPED", cause: MISMATCH });
  expect(await raftError(old.archived())).toMatchObject(MISMATCH);
  expect(problems.join()).toContain("the cluster has ended");
  await old.stop();
  expect(await raftError(startCluster({ directory, archive: url }))).toMatchObject(MISMATCH);
});

test("an idle writer finds a takeover at its next command, and the abandoned history can be restored", async () => {
  const { directory, url } = newPlace();
  const { logger } = problemLog();
  const old = await startCluster({ directory, peers: 1, logger, archive: { url, ...ON_REQUEST } });
  await append(old, "a");
  await old.archived(PATIENT);
  const at = await moment();
  await append(old, "b");
  await old.archived(PATIENT);
  const abandoned = await moment();
  const successor = newDirectory();
  await restore(url, successor, { at, takeOver: true });
  await runOnce(successor, url, "c");
  await append(old, "lost");
  expect(await raftError(old.archived(PATIENT))).toMatchObject(MISMATCH);
  await expect.poll(() => old.query(1).catch((error) => error)).toMatchObject({ code: "ERR_STOPPED", cause: MISMATCH });
  expect(await restoredText(url)).toBe("ac");
  expect(await restoredText(url, { at: abandoned })).toBe("ab");
});

test("of two copies of a directory, the one that loses keeps serving and stops archiving", async () => {
  const { directory, url, unplug } = newPlace();
  await runOnce(directory, url, "a");
  const copy = newDirectory();
  cpSync(directory, copy, { recursive: true });
  await runOnce(directory, url, "b");
  const plugIn = unplug();
  const { logger, problems } = problemLog();
  const loser = await startCluster({ directory: copy, peers: 1, logger, archive: url });
  await append(loser, "x");
  plugIn();
  const before = filesIn(url);
  const error = await raftError(loser.archived(PATIENT));
  expect(error).toMatchObject(MISMATCH);
  await append(loser, "y");
  expect(await textOf(loser)).toBe("axy");
  await loser.stop();
  expect(problems).toContain(`archiving has stopped: ${error.message}`);
  expect(filesIn(url)).toEqual(before);
});

test("a start with a minority of the disks does not disown the archive", async () => {
  const { url, unplug } = newPlace();
  const directories = [newDirectory(), newDirectory(), newDirectory()];
  for (const directory of directories) mkdirSync(directory);
  const options = { directories, archive: url, logger: problemLog().logger };
  const first = await startCluster(options);
  await append(first, "a");
  await first.peers[0]?.stop();
  await append(first, "b");
  await first.archived(PATIENT);
  await first.stop();
  const plugIn = unplug();
  for (const directory of directories.slice(1)) renameSync(directory, `${directory}.away`);
  expect(await raftError(startCluster(options))).toMatchObject({ code: "ERR_DIRECTORY_ABSENT" });
  for (const directory of directories.slice(1)) renameSync(`${directory}.away`, directory);
  plugIn();
  await using second = await startCluster(options);
  await second.archived(PATIENT);
});
