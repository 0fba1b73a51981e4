import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { PATIENT, raftError } from "../actors/fixtures/cluster.ts";
import { isSoak } from "../built/seed.ts";
import { balanceOf, deploy, kill, pay } from "../machine/fixtures/releases.ts";
import { unpackAside } from "./open-states.ts";
import { versionsOf } from "./versions.ts";

/** CI takes each kind of machine and each kind of end once. */
const NAMES = ["stopped", "durable-staggered-killed", ...(isSoak() ? ["staggered-killed", "durable-stopped"] : [])];

describe.each(versionsOf("wallets"))("the commands of version %s, which recorded no machine's version", (version) => {
  const unpack = (name: string) => join(unpackAside(`wallets.${version}.tar.br`), name);

  test.each(NAMES)("get one version at the first start, which later deploys keep (%s)", async (name) => {
    const [directory, durable] = [unpack(name), name.includes("durable")];
    const second = await deploy(directory, { durable, version: 2, appliesSince: 1 });
    await pay(second, 100);
    expect(second.warnings).toEqual(name === "stopped" ? [expect.stringMatching(/count as version 1/)] : []);
    await kill(second);
    // This release alone would take them for version 0.
    const third = await deploy(directory, { durable, version: 3, appliesSince: 0 });
    await third.addPeer({}, PATIENT);
    expect(await balanceOf(third)).toMatchObject({ total: 4 * 99 + 98, versions: [1, 1, 1, 1, 2] });
    expect(third.warnings).toEqual([]);
  });

  test("are refused by a machine that lacks the rules of their snapshot's version, until the advice is followed", async () => {
    const directory = unpack("staggered-killed");
    const next = { version: 2, appliesSince: 2 };
    expect((await raftError(deploy(directory, next))).message).toMatch(/commands of version 1/);
    const previous = await deploy(directory, { version: 1 });
    await previous.snapshot(PATIENT);
    await previous.stop();
    expect(previous.warnings).toEqual([]);
    expect((await balanceOf(await deploy(directory, next))).total).toBe(4 * 99);
  });
});
