import { createReadStream } from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { open, restore } from "../../src/index.ts";
import { startEtcd } from "../../src/services/etcd/index.ts";
import { importLines } from "../../src/services/object/data/import.ts";
import { unpackAside } from "./open-states.ts";
import { Member, type Roster } from "./roster.ts";
import { partsIn } from "./shop.ts";
import { OBJECT_PREFIXES } from "./states.ts";
import { versionsOf } from "./versions.ts";

/** Opens what `fillRoster` has left, and checks that the indexes come to agree with the objects. */
async function expectRepaired(start: (logger: typeof console) => Promise<Roster & AsyncDisposable>): Promise<void> {
  const logger = { ...console, debug() {}, info() {}, error: vi.fn(), warn: vi.fn() };
  await using roster = await start(logger);
  // An upgrade that succeeds reports no failure.
  expect(logger.error.mock.calls).toEqual([]);
  expect(JSON.stringify(logger.warn.mock.calls)).not.toContain("of the state machine");
  const members = roster.Member;
  const warnings = () => JSON.stringify(logger.warn.mock.calls);
  await expect.poll(warnings, { timeout: 60_000 }).toContain("'cy': has the key of 'ada'");
  expect((await members.find("byEmail", { where: ["ada@new"] })).items).toMatchObject([{ id: "ada" }]);
  expect([await members.count("byEmail"), await members.sum("byFee", "contact.fee")]).toEqual([2, 11]);
  await expect(members.get("dee").change({ email: "ada@new" })).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
  await members.get("dee").change({ email: "bob@old" });
  await members.delete("ada");
  expect((await members.find("byPhone", { where: [0] })).items).toMatchObject([{ id: "cy" }]);
}

describe.each(versionsOf("roster"))("the stale index entries of version %s are repaired", (version) => {
  const unpack = () => unpackAside(`roster.${version}.tar.br`);
  const check = (directory: string) => expectRepaired((logger) => open({ Member }, { directory, logger }));

  test("after stop()", () => check(partsIn(unpack()).directory));

  test("after a kill", () => check(unpackAside(`roster-killed.${version}.tar.br`)));

  test("in their backup", async () => {
    const folder = unpack();
    await restore(partsIn(folder).backup, join(folder, "restored"));
    await check(join(folder, "restored"));
  });

  test("in their export", async () => {
    const folder = unpack();
    const options = { peers: undefined, signal: new AbortController().signal, onLine() {} };
    await importLines(createReadStream(partsIn(folder).export), join(folder, "imported"), options);
    await check(join(folder, "imported"));
  });

  test("in etcd, also after a kill", async () => {
    await using server = await startEtcd({ peers: 1, directory: unpackAside(`roster-on-hosts.${version}.tar.br`) });
    for (const prefix of [OBJECT_PREFIXES.stopped, OBJECT_PREFIXES.killed])
      await expectRepaired((logger) => open({ Member }, { etcd: { hosts: server.hosts, prefix }, logger }));
  });
});
