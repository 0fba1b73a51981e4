import { expect, test } from "vitest";
import { inspectArchive } from "../../src/archive/inspect-archive.ts";
import { PATIENT, raftError, temporaryFolder } from "../actors/fixtures/cluster.ts";
import { balanceOf, deploy, pay } from "../machine/fixtures/releases.ts";

const ONE = { peers: 1 } as const;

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
  expect((await inspectArchive(url)).format).toBe(3);
});
