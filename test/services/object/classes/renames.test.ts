import { describe, expect, onTestFinished, test, vi } from "vitest";
import { RECORD_OPENED } from "../../../../src/services/object/store/protocol.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import type { Any } from "../migrations/deploy.ts";

// A class that has both lost and gained a field under one version is refused.

/** @param fields separated by spaces. */
function classOf(fields: string, members = "") {
  const declared = fields.replace(/\w+/g, "$& = 0;");
  return new Function(`return class { edits = 0; ${declared} ${members} edit() { return ++this.edits; } }`)();
}

function start(api = "open") {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.store.stop());
  async function deploy(fields: string, members = "", options = {}): Promise<Any> {
    const Account = classOf(fields, members);
    if (api === "replicate") return (await cluster.open(Account, options)).object;
    return (await cluster.openMany({ Account }, options)).Account.get("1");
  }
  return { cluster, deploy };
}

const RENAMED = /has lost balance and gained credit.*static version = 1.*keep balance in the class for one release/;

describe.each(["open", "replicate"])("%s", (api) => {
  test.each([false, true])("refuses a rename, and changes nothing (readOnly: %s)", async (readOnly) => {
    const { cluster, deploy } = start(api);
    await (await deploy("balance")).edit();
    const { logBytes } = cluster;
    for (const _ of "12") await expect(deploy("credit", "", { readOnly })).rejects.toThrow(RENAMED);
    expect(cluster.logBytes).toBe(logBytes);
  });

  test("refuses a rename in a class whose constructor passes `this` on", async () => {
    const { deploy } = start(api);
    const members = "constructor() { Object.assign(this, {}); }";
    await (await deploy("balance", members)).edit();
    await expect(deploy("credit", members)).rejects.toThrow(RENAMED);
  });

  test.each([
    ["a release in between that writes nothing", ["balance credit", "credit"]],
    ["a removal, and then an addition", ["", "credit"]],
    ["a rollback over several releases", ["balance credit", "credit", "balance", "credit"]],
    ["scripts with parts of the class", ["balance name city", "name", "city", "balance name"]],
  ])("accepts %s", async (_, releases) => {
    const { deploy } = start(api);
    await (await deploy("balance")).edit();
    for (const fields of releases.slice(0, -1)) await deploy(fields);
    expect(await (await deploy(releases.at(-1) as string)).edit()).toBe(2);
  });

  test("compares with the class that was opened last", async () => {
    const { deploy } = start(api);
    for (const fields of ["balance", "balance credit", "balance"]) await (await deploy(fields)).edit();
    await expect(deploy("credit")).rejects.toThrow(RENAMED);
  });

  test("accepts a rename with a new version", async () => {
    const { deploy } = start(api);
    await (await deploy("balance")).edit();
    expect(await (await deploy("credit", "static version = 1; migrate() {}")).edit()).toBe(2);
  });
});

test("a start of replicate whose migration fails is not recorded", async () => {
  const { deploy } = start("replicate");
  await deploy("balance");
  await expect(deploy("credit", "static version = 1; migrate() { throw 1; }")).rejects.toThrow("failed");
  expect(await (await deploy("cents", "static version = 1; migrate() {}")).edit()).toBe(1);
});

test("a class without objects may change in any way", async () => {
  const { deploy } = start();
  await deploy("balance");
  expect(await (await deploy("credit")).edit()).toBe(1);
});

test("a class whose fields have other names at each start is accepted", async () => {
  const { deploy } = start();
  const members = "constructor() { this[crypto.randomUUID()] = 0; }";
  for (const edits of [1, 2]) expect(await (await deploy("", members)).edit()).toBe(edits);
});

test("an unchanged class needs no command", async () => {
  const { cluster, deploy } = start();
  await deploy("balance name");
  const { logBytes } = cluster;
  await deploy("name balance");
  expect(cluster.logBytes).toBe(logBytes);
});

test("layouts stand in for the classes that an earlier format has not recorded", async () => {
  const { cluster, deploy } = start();
  const propose = cluster.store.propose.bind(cluster.store);
  const earlier = vi
    .spyOn(cluster.store, "propose")
    .mockImplementation((command: Any) => propose(command[0] === RECORD_OPENED ? [RECORD_OPENED, []] : command));
  for (const fields of ["first", "first balance", "balance"]) {
    const { Account }: Any = await cluster.openMany({ Account: classOf(fields) });
    // Earlier formats have listed the layout of each class that wrote. Now that takes a new object.
    await Promise.all([Account.get("1").edit(), Account.get(fields).edit()]);
  }
  earlier.mockRestore();
  await expect(deploy("credit")).rejects.toThrow(RENAMED);
  await deploy("balance");
  expect(await (await deploy("first")).edit()).toBe(4);
});
