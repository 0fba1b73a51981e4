import { expect, onTestFinished, test, vi } from "vitest";
import { inspectArchive } from "../../../src/cluster/archive/inspect-archive.ts";
import { durableKeyValueMap, type Supervisor } from "../../../src/index.ts";
import { applied, PATIENT, raftError, startCluster } from "../../actors/fixtures/cluster.ts";
import { useReusedThreads } from "../../built/thread.ts";
import { append, filesIn, metricOf, moment, newPlace, problemLog, restoredText } from "./fixtures/clusters.ts";

useReusedThreads();

const SNAPSHOT_EVERY = 50;

/** Writes more than the peers keep for each other, and lets them take snapshots. @returns the first index written. */
async function overflow(cluster: Supervisor): Promise<number> {
  const session = cluster.session();
  const put = (value: string) => session.propose({ op: "put", key: "filler", value }, PATIENT);
  const first = await put("");
  for (let round = 0; round < 4; round++)
    await Promise.all(Array.from({ length: SNAPSHOT_EVERY }, () => put("x".repeat(200))));
  const last = await put("");
  for (const peer of cluster.peers) {
    await applied(peer, last.index);
    await peer.snapshot();
  }
  return first.index;
}

const firstIndexes = (cluster: Supervisor) =>
  Promise.all(cluster.peers.map(async (peer) => (await peer.status()).firstIndex));

test.each([
  ["the key-value map", undefined],
  ["the durable map", durableKeyValueMap],
])("%s keeps its log through an outage and a restart, and catches up without a gap", async (_, machine) => {
  const { directory, url, unplug } = newPlace();
  const { logger, problems } = problemLog();
  const options = { directory, machine, logger, snapshotEvery: SNAPSHOT_EVERY, archive: { url, everyMs: 20 } };
  const first = await startCluster(options);
  await append(first, "a");
  await first.archived(PATIENT);
  const plugIn = unplug();
  await append(first, "b");
  const at = await moment();
  const index = await overflow(first);
  expect(Math.max(...(await firstIndexes(first)))).toBeLessThan(index);
  await expect.poll(() => problems.join()).toContain(url);
  expect(await raftError(first.archived({ timeoutMs: 200 }))).toMatchObject({
    code: "ERR_TIMEOUT",
    message: expect.stringMatching(/^not archived within 200 ms: ./),
    cause: { code: "ERR_ARCHIVE_FAILED" },
  });
  expect(await metricOf(first, "flotilla_archive_lag_seconds")).toBeGreaterThan(0);
  expect(await metricOf(first, "flotilla_archive_failures_total")).toBeGreaterThan(0);
  const abort = new AbortController();
  const waits = [first.archived({ signal: abort.signal }), first.archived({ timeoutMs: Infinity })].map(raftError);
  abort.abort();
  await first.stop();
  expect(await Promise.all(waits)).toMatchObject([{ code: "ERR_ABORTED" }, { code: "ERR_STOPPED" }]);

  const second = await startCluster(options);
  await append(second, "c");
  await overflow(second);
  expect(Math.max(...(await firstIndexes(second)))).toBeLessThan(index);
  plugIn();
  await second.archived(PATIENT);
  expect((await inspectArchive(url)).ranges).toHaveLength(1);
  expect(await restoredText(url, { at }, { machine })).toBe("ab");
  expect(await restoredText(url, {}, { machine })).toBe("abc");
  await overflow(second);
  expect(Math.min(...(await firstIndexes(second)))).toBeGreaterThan(index);
});

test("beyond maxLogBytes the log is compacted, and the archive begins again after a gap", async () => {
  const { directory, url, unplug } = newPlace();
  const { logger, problems } = problemLog();
  const cluster = await startCluster({
    directory,
    logger,
    snapshotEvery: SNAPSHOT_EVERY,
    archive: { url, everyMs: 20, maxLogBytes: 10_000 },
  });
  await append(cluster, "a");
  const before = await moment();
  await append(cluster, "b");
  await cluster.archived(PATIENT);
  const plugIn = unplug();
  await append(cluster, "c");
  const within = await moment();
  const index = await overflow(cluster);
  expect(Math.min(...(await firstIndexes(cluster)))).toBeGreaterThan(index);
  await append(cluster, "d");
  plugIn();
  await cluster.archived(PATIENT);
  expect(problems.join()).toContain("gap");
  expect((await inspectArchive(url)).ranges).toHaveLength(2);
  expect(await restoredText(url)).toBe("abcd");
  expect(await restoredText(url, { at: before })).toBe("a");
  expect(await raftError(restoredText(url, { at: within }))).toMatchObject({ code: "ERR_INVALID_OPTION" });
});

test("an empty directory does not start while the archive is unreachable", async () => {
  const { directory, url, unplug } = newPlace();
  unplug();
  for (const restore of [false, true]) {
    const error = await raftError(startCluster({ directory, archive: { url, restore } }));
    expect(error).toMatchObject({ code: "ERR_ARCHIVE_FAILED", message: expect.stringContaining(url) });
    expect(filesIn(directory)).toBeUndefined();
  }
});

test("without a logger, a failure is a warning of the process", async () => {
  const emitted = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => emitted.mockRestore());
  const { directory, url, unplug } = newPlace();
  const cluster = await startCluster({ directory, peers: 1, archive: { url, everyMs: 20 } });
  await cluster.archived(PATIENT);
  expect(emitted).not.toHaveBeenCalled();
  const plugIn = unplug();
  await append(cluster, "a");
  const warning = [expect.stringContaining(url), { type: "FlotillaWarning", code: "ERR_ARCHIVE_FAILED" }];
  await expect.poll(() => emitted.mock.calls).toContainEqual(warning);
  plugIn();
  await cluster.archived(PATIENT);
});
