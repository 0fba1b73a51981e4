import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { backup, restore, type SupervisorOptions } from "../../../src/index.ts";
import { spawnCluster } from "../../../src/tools/testing/cluster.ts";
import { startPatient, temporaryFolder } from "../fixtures/cluster.ts";

const COUNTER = `export default class {
  version = 1; appliesSince = 1; total = 0;
  constructor(options) { this.options = options; }
  apply(amount) { this.total += amount * this.options.factor; return this.options.hidesTotal ? null : this.total; }
  query() { return this.total; }
  snapshot() { if (this.options.exits) process.exit(1); return Buffer.from(String(this.total)); }
  restore(chunks) { this.total = Number(Buffer.concat([...chunks]).toString()); }
}`;
const PATIENT = { timeoutMs: 60_000 };

function counter(factor: number, others: { exits?: boolean; hidesTotal?: boolean } = {}) {
  return { module: `data:text/javascript,${encodeURIComponent(COUNTER)}`, options: { factor, ...others } };
}

/** Starts a cluster, proposes some commands, and stops it when every peer has applied them. */
async function run(options: SupervisorOptions, commands = 0) {
  const warnings: string[] = [];
  const warn = (...line: unknown[]) => void warnings.push(JSON.stringify(line));
  const logger = { debug() {}, info() {}, warn, error: warn };
  const supervisor = await startPatient({ snapshotEvery: 30, logger, ...options });
  const session = supervisor.session();
  for (let count = 0; count < commands; count++) await session.propose(1, PATIENT);
  await supervisor.query("total", PATIENT);
  const distinctIndexes = async () => {
    const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status()));
    return new Set(statuses.map(({ lastApplied }) => lastApplied)).size;
  };
  await expect.poll(distinctIndexes, { timeout: 60_000 }).toBe(1);
  const local = { ...PATIENT, consistency: "local" } as const;
  const totals = await Promise.all(supervisor.peers.map((peer) => peer.query("total", local)));
  const problems = (await supervisor.health()).problems.filter(({ code }) => code === "replay-differs");
  await supervisor.stop();
  return { totals, problems: problems.length, warnings: warnings.filter((line) => /replay|crash/.test(line)) };
}

test("with staggered snapshots, each start of edited code warns, and both pieces of advice work", async () => {
  const directory = temporaryFolder();
  const original = { totals: [45, 45, 45], problems: 0, warnings: [] };
  expect(await run({ directory, machine: counter(1) }, 45)).toEqual(original);
  for (let start = 0; start < 2; start++) {
    // A snapshot is due at once, and would keep the wrong totals.
    const edited = await run({ directory, machine: counter(2), snapshotEvery: 1 });
    expect(edited).toMatchObject({ problems: 1, warnings: [expect.stringContaining("the replay of entries")] });
    expect(new Set(edited.totals).size).toBeGreaterThan(1);
  }
  const [file, restored] = [join(temporaryFolder(), "backup"), temporaryFolder()];
  await backup(directory, file);
  expect(await run({ directory, machine: counter(1) })).toEqual(original);

  await restore(file, restored);
  const accepted = await run({ directory: restored, machine: counter(2) });
  expect([new Set(accepted.totals).size, accepted.problems, accepted.warnings]).toEqual([1, 0, []]);
});

test('other bytes alone are one warning and no problem, and "results" ignores them', async () => {
  const directory = temporaryFolder();
  const [original, edited] = [counter(1, { hidesTotal: true }), counter(2, { hidesTotal: true })];
  await run({ directory, machine: original }, 5);
  // A snapshot is due at once, and would keep the wrong totals.
  const warned = await run({ directory, machine: edited, snapshotEvery: 1 });
  expect(warned).toMatchObject({ problems: 0, warnings: [expect.stringContaining("snapshot has changed")] });
  expect(await run({ directory, machine: original })).toEqual({ totals: [5, 5, 5], problems: 0, warnings: [] });
  expect(await run({ directory, machine: edited, checkReplay: "results" })).toMatchObject({ warnings: [] });
});

test("the option turns the check off, and damaged evidence proves nothing", async () => {
  const options = { directory: temporaryFolder(), peers: 1 };
  const quiet = { totals: [4], problems: 0, warnings: [] };
  await run({ ...options, machine: counter(1) }, 2);
  expect(await run({ ...options, machine: counter(2), checkReplay: false })).toEqual(quiet);
  const file = join(options.directory, "p1", "evidence");
  writeFileSync(file, readFileSync(file, "utf8").replace('"results": ', '"results": 0, "other": '));
  expect(await run({ ...options, machine: counter(2) })).toEqual(quiet);
});

test("a snapshot that ends its thread at the stop is not reported, and the results are recorded", async () => {
  const directory = temporaryFolder();
  expect((await run({ directory, peers: 1, machine: counter(1, { exits: true }) }, 2)).warnings).toEqual([]);
  expect(existsSync(join(directory, "p1", "evidence"))).toBe(true);
});

test.each([true, false])("a test cluster follows compareResults: %s", async (compareResults) => {
  const directory = temporaryFolder();
  const cluster = await spawnCluster({ directories: [directory], machine: counter(1), compareResults });
  await cluster.propose(1, PATIENT);
  await cluster.stop();
  expect(existsSync(join(directory, "p1", "evidence"))).toBe(compareResults);
});
