import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { inspectArchive } from "../../../src/cluster/archive/inspect-archive.ts";
import { PATIENT, raftError, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { balanceOf, deploy, pay } from "../../machine/fixtures/releases.ts";

/** The cheapest cluster. A verification would start a process after each restore. */
const ONE = { peers: 1, verify: false } as const;

test("an archive keeps the versions, and a release that cannot replay it does not take it over", async () => {
  const url = temporaryFolder();
  const writer = await deploy(temporaryFolder(), { version: 1 }, { ...ONE, archive: { url } });
  await pay(writer, 100);
  await writer.archived(PATIENT);
  const restoring = { ...ONE, archive: { url, restore: true } };
  const refusal = await raftError(deploy(temporaryFolder(), { version: 2, appliesSince: 2 }, restoring));
  expect(refusal.message).toMatch(/commands of version 1/);
  await pay(writer, 100);
  await writer.archived(PATIENT);
  await writer.stop();
  const successor = await deploy(temporaryFolder(), { version: 2, appliesSince: 1 }, restoring);
  expect(await balanceOf(successor)).toMatchObject({ total: 198, versions: [1, 1] });
  await successor.archived(PATIENT);
  expect((await inspectArchive(url)).format).toBe(6);
});

test.each([false, true])("after snapshot() and stop(), a restore replays nothing (durable: %s)", async (durable) => {
  const options = { ...ONE, archive: { url: temporaryFolder(), restore: true } };
  const writer = await deploy(temporaryFolder(), { durable, version: 1, appliesSince: 1 }, options);
  await pay(writer, 100);
  await writer.snapshot(PATIENT);
  const { bases } = await inspectArchive(options.archive.url);
  await writer.snapshot(PATIENT);
  await writer.stop();
  expect((await inspectArchive(options.archive.url)).bases).toEqual(bases);
  const successor = await deploy(temporaryFolder(), { durable, version: 2, appliesSince: 2 }, options);
  expect(await balanceOf(successor)).toMatchObject({ total: 99, versions: [1] });
});

test("snapshot() resolves with a warning if the archive fails", async () => {
  const [url, warnings] = [temporaryFolder(), [] as unknown[]];
  const logger = { debug() {}, info() {}, warn: (message: unknown) => warnings.push(message), error() {} };
  const writer = await deploy(temporaryFolder(), { version: 1 }, { ...ONE, archive: { url }, logger });
  await writer.archived(PATIENT);
  rmSync(url, { recursive: true });
  writeFileSync(url, "");
  await pay(writer, 100);
  await writer.snapshot(PATIENT);
  await expect.poll(() => warnings).toContainEqual(expect.stringContaining("The old rules are still needed"));
  rmSync(url);
});

test.each([undefined, 2])(
  "a stop right after a migration leaves it in the archive (appliesSince: %s)",
  async (since) => {
    const options = { ...ONE, archive: { url: temporaryFolder(), restore: true } };
    const first = await deploy(temporaryFolder(), { durable: true, version: 1 }, options);
    await pay(first, 100);
    await first.snapshot(PATIENT);
    await first.stop();
    const next = { durable: true, version: 2, appliesSince: since };
    await (await deploy(temporaryFolder(), next, options)).stop();
    const third = await deploy(temporaryFolder(), { ...next, version: 3, migration: "latest" }, options);
    expect([await balanceOf(third), third.warnings]).toMatchObject([{ total: 99 }, []]);
  },
);

test("a start that has migrated waits for its base, so that a kill cannot leave the old state in the archive", async () => {
  const [directory, url] = [temporaryFolder(), temporaryFolder()];
  const options = { ...ONE, archive: { url } };
  await (await deploy(directory, { durable: true, version: 1, appliesSince: 1 }, options)).stop();
  const bases = () => readdirSync(join(url, "bases")).filter((name) => /^\d+-\d+-/.test(name));
  const [before, began] = [bases(), performance.now()];
  await deploy(directory, { durable: true, version: 2, appliesSince: 2 }, options);
  const hasBase = bases().some((name) => !before.includes(name));
  // On a slow machine the start gives up waiting instead.
  expect(hasBase || performance.now() - began >= 4_000).toBe(true);
});
