import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { PATIENT, raftError } from "../actors/fixtures/cluster.ts";
import { balanceOf, deploy } from "../machine/fixtures/releases.ts";
import { unpackAside } from "./open-states.ts";
import { versionsOf } from "./versions.ts";

describe.each(versionsOf("deploys"))("a deploy without appliesSince under version %s", (version) => {
  const unpack = (name: string) => join(unpackAside(`deploys.${version}.tar.br`), name);
  /** Version 2 has replayed the second payment by its own rules, and then acknowledged this total. */
  const acknowledged = { total: 99 + 98 + 98, versions: [1, 1, 2] };

  test.each([
    ["stopped", /keep the old rules, and set appliesSince = 1/],
    ["killed", /keep the old rules, and set appliesSince = 1/],
    ["durable-killed", /set appliesSince = 1: the state was migrated to version 2 at a start/],
  ])("opens once appliesSince covers its commands (%s)", async (name, advice) => {
    const [directory, durable] = [unpack(name), name.includes("durable")];
    const release = { durable, version: 2, ignoresContext: true };
    expect((await raftError(deploy(directory, release))).message).toMatch(advice);
    const supervisor = await deploy(directory, { ...release, appliesSince: 1 });
    await supervisor.addPeer({}, PATIENT);
    const balance = await balanceOf(supervisor);
    expect(balance).toMatchObject(acknowledged);
    expect([balance.migrations.length, supervisor.warnings]).toEqual([durable ? 1 : 0, []]);
  });

  test("opens as it is if a stop has written the migrated state back", async () => {
    const supervisor = await deploy(unpack("durable-stopped"), { durable: true, version: 2, ignoresContext: true });
    await supervisor.addPeer({}, PATIENT);
    expect(await balanceOf(supervisor)).toMatchObject({ ...acknowledged, migrations: [{ from: 1, to: 2 }] });
  });
});
