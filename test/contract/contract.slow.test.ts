import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, it } from "vitest";
import { startEtcd } from "../../src/services/etcd/index.ts";
import { isSoak } from "../built/seed.ts";
import { reportOf } from "../tools/testing/fixtures/report-of.ts";
import { CASES } from "./cases.ts";
import { ENGINES, type EngineName, machineOf, type Storage } from "./engines.ts";

let storage: Storage;

beforeAll(async () => {
  const folder = await mkdtemp(join(tmpdir(), "contract-"));
  const etcd = await startEtcd({ peers: 1, durability: "process" });
  storage = { folder, etcdHosts: etcd.hosts };
  return async () => {
    await etcd.stop();
    await rm(folder, { recursive: true, force: true });
  };
});

/** The soak runs every case on every engine. Other runs leave out those that reach no further code of an engine. */
function casesOn(engine: EngineName): typeof CASES {
  if (isSoak() || engine === "directory") return CASES;
  // A host calls the machine by itself.
  if (engine === "hosts") return CASES.filter(({ isUnnoticed }) => !isUnnoticed);
  // An attached process calls the peers of a directory. Only its deploys, and the way of results and events, are its own.
  return CASES.filter((one) => one.except?.attached || one === CASES.find(({ script }) => script === one.script));
}

describe.each(Object.keys(ENGINES) as EngineName[])("%s", (engine) => {
  // Windows has no `attach`.
  const itRuns = it.skipIf(engine === "attached" && process.platform === "win32").concurrent;
  for (const { rule, machine, script, outcome, except } of casesOn(engine)) {
    itRuns(`${rule}: ${machine}`, async ({ expect }) => {
      await using app = new ENGINES[engine](storage);
      expect(await script(app, machine)).toMatchObject(except?.[engine]?.outcome ?? outcome);
    });
  }
});

describe("simulate", () => {
  for (const { rule, machine } of CASES.filter(({ isSimulated }) => isSimulated)) {
    it(`${rule}: ${machine}`, async ({ expect }) => {
      const options = { seeds: [1, 100], forMs: 2_000, threads: 0, shrink: false } as const;
      const { failures } = await reportOf({ ...options, machine: machineOf(machine) });
      expect(failures[0]?.result.violation?.message).toMatch(/The cause is|restore\(\)|finish\(\)/);
    });
  }
});
