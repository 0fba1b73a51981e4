import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { backup, durableKeyValueMap, open, restore, Supervisor } from "../../../src/index.ts";
import { etcdMachine } from "../../../src/services/etcd/machine.ts";
import { startEtcd } from "../../../src/services/etcd/start.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { startPatient, temporaryFolder } from "../fixtures/cluster.ts";
import { emptyDirectories } from "../fixtures/directories.ts";

const PUT = { op: "put", key: "a", value: 1 };
const refusal = (writer: string) => ({
  code: "ERR_MACHINE_MODULE",
  message: expect.stringContaining(`was written by another state machine: ${writer}, not`),
});

/** Writes the module of a counter into a new folder. */
function counterNamed(name: string): string {
  const file = join(temporaryFolder(), name);
  const methods = "apply(by) { return (this.total += by); } query() {} snapshot() {} restore() {}";
  writeFileSync(file, `export default class { total = 0; ${methods} }`);
  return file;
}

type Options = Parameters<typeof startPatient>[0];

async function propose(options: Options, command: unknown): Promise<unknown> {
  await using supervisor = await startPatient(options);
  return (await supervisor.propose(command)).result;
}

test("every other kind is refused before the term, the log or the state changes, but not a renamed module", async () => {
  const options = { directory: temporaryFolder(), peers: 1 };
  await propose({ ...options, machine: counterNamed("first.mjs") }, 5);
  const content = async () => {
    const { hardState, log, snapshot, applied, machineKinds } = await inspectStore(join(options.directory, "p1"));
    return { hardState, log, snapshot, applied, machineKinds };
  };
  const before = await content();
  const refused = refusal("a state machine of your own");
  for (const machine of [undefined, durableKeyValueMap, etcdMachine]) {
    await expect(Supervisor.start({ ...options, machine, repair: true })).rejects.toMatchObject(refused);
  }
  await expect(open({ Thing: class {} }, options)).rejects.toMatchObject(refused);
  expect(await content()).toEqual(before);
  expect(await propose({ ...options, machine: counterNamed("second.mjs") }, 1)).toBe(6);
});

test("the map and a machine that wraps it open each other's directories", async () => {
  const options = { directory: temporaryFolder(), peers: 1 };
  const append = { op: "append", key: "a", value: "x" };
  await propose(options, append);
  await expect(Supervisor.start({ ...options, machine: counterNamed("counter.mjs") })).rejects.toMatchObject(
    refusal("the key-value map"),
  );
  await propose({ ...options, machine: new URL("../fixtures/wrapped-map.ts", import.meta.url) }, append);
  expect(await propose(options, { op: "get", key: "a" })).toBe("xx");
});

test("a backup keeps the kind, also for several directories and with attach", async () => {
  const options = { directory: temporaryFolder(), peers: 1 };
  await propose({ ...options, machine: durableKeyValueMap }, PUT);
  const file = join(temporaryFolder(), "backup");
  await backup(options.directory, file);
  await expect(startEtcd({ directory: temporaryFolder(), snapshot: file })).rejects.toThrow(
    'is a backup of another state machine, of the kind "durable-map"',
  );
  const directories = emptyDirectories();
  await restore(file, directories);
  await expect(Supervisor.start({ directories, attach: true })).rejects.toMatchObject(
    refusal("the durable key-value map"),
  );
  expect(await propose({ directories, machine: durableKeyValueMap }, { op: "get", key: "a" })).toBe(1);
});
