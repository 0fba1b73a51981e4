import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { simulateSeeds } from "../../../../src/cli/simulate/command.ts";
import { type SimulateOptions, simulate } from "../../../../src/tools/testing/simulator/simulate.ts";
import { isSoak } from "../../../built/seed.ts";
import { reportOf } from "../fixtures/report-of.ts";
import { ledger, moduleOf, wallet } from "./fixtures/releases.ts";

const SOLO = { seeds: [1, 4], forMs: 1_000, threads: 0, solo: true } as const;
const CLUSTERS = { seeds: [1, 4], forMs: 3_000, threads: 0, solo: false, peers: 3 } as const;

const WALLET = wallet("version = 1;");
const LEDGER = ledger("version = 1;");
const FEE_FOR_ALL = wallet("version = 2; appliesSince = 1; fee() { return 1; }");
const TO_CENTS = `version = 2; appliesSince = 1;
  migrate(from, state) { for (const [key, euros] of state.entries()) state.put(key, euros * 100); }`;

type Deploy = [name: string, from: string, machine: string];
/** Correct deploys that CI plays only in solo runs. */
const MORE_DEPLOYS: Deploy[] = [
  ["results of another shape", WALLET, wallet("version = 2; appliesSince = 1; result() { return [this.total]; }")],
  [
    "random ids in old commands",
    wallet("version = 1; ids = true;"),
    wallet("version = 2; appliesSince = 1; ids = true;"),
  ],
  ["the same machine", WALLET, WALLET],
];

function deploy(from: string, machine: string, options: SimulateOptions) {
  return reportOf({ ...options, from: moduleOf(from), machine: moduleOf(machine) });
}

describe.each([
  ["solo runs", SOLO],
  ["clusters", CLUSTERS],
])("in %s", (_, options) => {
  test.each<Deploy>([
    [
      "a new rule that looks at context.version",
      WALLET,
      wallet("version = 2; appliesSince = 1; fee(v) { return v - 1; }"),
    ],
    [
      "a migration",
      LEDGER,
      ledger(`${TO_CENTS} scale(version) { return version < 2 ? 1 : 100; }`, "value % 100 === 0"),
    ],
    [
      "another error for the same commands",
      wallet("version = 1; note({ cents }) { if (cents > 50) throw new Error('too much'); }"),
      wallet("version = 2; appliesSince = 1; note({ cents }) { if (cents > 50) throw new RangeError('over 50'); }"),
    ],
    ...(options.solo || isSoak() ? MORE_DEPLOYS : []),
  ])("a deploy with %s passes", async (_, from, machine) => {
    const { failures, warnings, deploys, commands } = await deploy(from, machine, options);
    expect(failures).toEqual([]);
    expect(warnings).toEqual([]);
    expect(deploys?.started).toBeGreaterThan(1);
    expect(deploys).toMatchObject({ refused: 0, replayedByNew: deploys?.started });
    expect(commands.succeeded).toBeGreaterThan(0);
  });

  test.each([
    ["a new version", wallet("version = 2; fee() { return 1; }")],
    ["other code with the same version", wallet("version = 1; fee() { return 1; }")],
  ])("%s replays no old command", async (_, machine) => {
    const { failures, deploys } = await deploy(WALLET, machine, options);
    expect(failures).toEqual([]);
    expect(deploys?.started).toBeGreaterThan(1);
    expect(deploys?.replayedByNew).toBe(0);
    if (!options.solo) expect(deploys?.replayedByOld).toBeGreaterThan(0);
  });

  test.each([
    [
      "a new rule for old commands",
      WALLET,
      FEE_FOR_ALL,
      "equal state after a deploy",
      /^replaying the old commands .*than restoring.*returned \d+ in the old machine, and returned \d+ in the replay/s,
    ],
    [
      "a lower limit for old commands",
      WALLET,
      wallet("version = 2; appliesSince = 1; note({ cents }) { if (cents > 20) throw new Error('too much'); }"),
      "equal results",
      /^the command \{ cents: \d+ \}.*returned \d+.*threw Error: 'too much'.*context\.version/s,
    ],
    [
      "an old command that no longer throws, although it writes the same",
      ledger("version = 1; apply(...call) { super.apply(...call); throw new Error('closed'); }"),
      ledger("version = 2; appliesSince = 1;"),
      "equal results",
      /^the command \{ account.*threw Error: 'closed'.*returned \d+/s,
    ],
    [
      "an old command that is scaled twice",
      LEDGER,
      ledger(`${TO_CENTS} scale() { return 100; }`),
      "equal state after a deploy",
      /^replaying the old commands .*than migrating/,
    ],
    [
      "a restore that reads the clock",
      WALLET,
      wallet("version = 2; load(saved) { Object.assign(this, { since: Date.now() }, saved); }"),
      "equal state after a deploy",
      /^two peers differ after restoring/,
    ],
    [
      "a restore that throws",
      WALLET,
      wallet("version = 2; tags = []; load(saved) { this.tags = [...saved.tags]; }"),
      "the deploy starts",
      /^the new machine cannot restore the old machine's snapshot of entry \d+: TypeError/,
    ],
    [
      "a snapshot that throws for a restored old state",
      WALLET,
      wallet(`version = 2; appliesSince = 1; tags = [];
        load({ total, tags }) { Object.assign(this, { total, tags }); }
        snapshot() { this.tags.sort(); return super.snapshot(); }`),
      "no crash of the code",
      /^the new machine cannot take a snapshot after it has taken over the old machine's state of entry \d+: TypeError/,
    ],
    [
      "a migration that throws",
      LEDGER,
      ledger("version = 2; migrate() { throw new Error('no euros'); }"),
      "the deploy starts",
      /^the new machine cannot migrate the state from version 1 to 2: Error: no euros/,
    ],
    [
      "a missing migration",
      LEDGER,
      ledger("version = 2;"),
      "the deploy starts",
      /even after a clean stop.*add a migrate/,
    ],
    [
      "a switch to a durable machine",
      WALLET,
      ledger("version = 2; migrate() {}"),
      "the deploy starts",
      /cannot switch/,
    ],
    [
      "a migration that breaks the invariant",
      LEDGER,
      ledger("version = 2; migrate() {} scale() { return 100; }", "value % 100 === 0"),
      "invariant",
      /^the new machine before its first command/,
    ],
  ])("%s fails", async (_, from, machine, check, message) => {
    const { failures } = await deploy(from, machine, { ...options, shrink: false });
    expect(failures[0]?.result.violation).toMatchObject({ check, message: expect.stringMatching(message) });
  });

  test("a deploy after commands that all threw has no verdict", async () => {
    const broken = wallet("version = 1; note() { throw new Error('closed'); }");
    await expect(deploy(broken, wallet("version = 2;"), options)).rejects.toThrow(
      "no verdict, since every command before the deploy threw, most often Error: closed",
    );
  });

  test("the new workload begins with an empty earlier, and the new machine gets no old command as a new one", async () => {
    const machine = wallet(
      "version = 2; appliesSince = 1; note({ isNew }, version) { if (version === 2 && !isNew) this.isMixed = true; }",
      `command: (random, count, earlier) => ({ cents: 1, isNew: earlier.every(({ command }) => command.isNew) }),
       invariant: ({ isMixed }) => !isMixed,`,
    );
    expect((await deploy(WALLET, machine, options)).failures).toEqual([]);
  });
});

test("a failure before the deploy is the old machine's", async () => {
  const [failure] = (await deploy(ledger("version = 1;", "value < 0"), LEDGER, SOLO)).failures;
  expect(failure?.result.violation?.message).toMatch(/The old machine has failed, before the deploy\.$/);
});

test("a solo run is shrunk to the commands before and after the deploy that its failure needs", async () => {
  const machine = wallet(
    "version = 2; note() { if (this.total > 0 && !this.isOpen) this.isLost = true; this.isOpen = true; }",
    "invariant: ({ isLost }) => !isLost,",
  );
  const [failure] = (await deploy(WALLET, machine, SOLO)).failures;
  expect(failure?.steps?.map(({ kind }) => kind)).toEqual(["command", "deploy", "command"]);
});

test("a cluster checks the new machine's invariant after each of its commands", async () => {
  const members = `version = 1;
    apply(...call) { this.applied = (this.applied ?? 0) + 1; return super.apply(...call); }`;
  const machine = wallet(members, "invariant: ({ applied }) => applied !== 2,");
  const [failure] = (await deploy(WALLET, machine, { ...CLUSTERS, shrink: false })).failures;
  expect(failure?.result.violation?.check).toBe("invariant");
  expect(failure?.commands?.at(-3)).toMatch(/deploy$/);
});

test("a cluster's failure is shrunk to an early deploy, shows its commands, and repeats", async () => {
  const options = { ...CLUSTERS, seeds: [1, 1], forMs: 20_000 } as const;
  const [failure] = (await deploy(WALLET, FEE_FOR_ALL, options)).failures;
  expect(failure?.faults).toEqual([]);
  expect(failure?.replay).toContain("--deploy-at 0ms");
  expect(failure?.commands?.length).toBeLessThan(20);
  expect(failure?.commands?.slice(-2)).toEqual([
    expect.stringMatching(/command .*cents/),
    expect.stringMatching(/deploy$/),
  ]);
  const again = await deploy(WALLET, FEE_FOR_ALL, { ...options, reduction: failure?.reduction });
  expect(again.failures[0]?.result).toEqual(failure?.result);
});

test("the report says what a deploy has left untested", async () => {
  const model = "model: { init: () => 0, step: () => undefined },";
  const warningsOf = async (...args: Parameters<typeof deploy>) => (await deploy(...args)).warnings.join();
  expect(await warningsOf(WALLET, wallet("version = 2;", model), SOLO)).toContain("model of the new machine was never");
  expect(await warningsOf(LEDGER, ledger("version = 1; migrate() {}"), SOLO)).toContain("has version 1 too");
  expect(await warningsOf(WALLET, wallet("version = 1;", "invariant() {},"), { ...CLUSTERS, forMs: 1 })).toContain(
    "no run has deployed",
  );
});

test("the report warns if the snapshots cannot be compared", async () => {
  const salted = `snapshot() {
    return Buffer.from(JSON.stringify({ total: this.total, salt: randomBytes(8).toString("hex") }));
  }`;
  const machine = `import { randomBytes } from "node:crypto"; ${wallet(`version = 2; appliesSince = 1; ${salted}`)}`;
  const { failures, warnings } = await deploy(WALLET, machine, SOLO);
  expect(failures).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining("the states after the deploy were never compared")]);
});

test("from needs two state machines with workloads", async () => {
  const objects = "export default class Counter { add() {} } export const simulation = { calls: { add: () => [] } };";
  await expect(simulate({ ...SOLO, from: moduleOf(WALLET) })).rejects.toThrow("machine: expected the module to deploy");
  await expect(simulate({ ...SOLO, machine: moduleOf(WALLET), from: 1 as never })).rejects.toThrow(/^from/);
  await expect(deploy(objects, WALLET, SOLO)).rejects.toThrow("cannot be deployed in a simulation");
  await expect(simulate({ seeds: [1, 1], reduction: { deployAtMs: 0 } })).rejects.toThrow("since from is not given");
});

test("the command prints the commands around the deploy, and a command that fails in the same way", async () => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-from-test-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [from, machine] = [join(folder, "v1.mjs"), join(folder, "v2.mjs")];
  await Promise.all([writeFile(from, WALLET), writeFile(machine, FEE_FOR_ALL)]);
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const run = async (args: string[]) => {
    write.mockClear();
    expect(await simulateSeeds([...args, "--threads", "0"])).toBe(1);
    return write.mock.calls.join("");
  };

  const printed = await run([
    "--machine",
    machine,
    "--from",
    from,
    "--no-solo",
    "--for",
    "5s",
    "--page",
    `${from}.html`,
  ]);
  expect(printed).toMatch(/the last commands:\n.* command .*\n(.*\n)*.* deploy\n/);
  expect(printed).toMatch(/deploys: \d+ started, \d+ refused at first/);
  const replay = /^ {2}flotilla simulate (.*)$/m.exec(printed)?.[1] ?? "";
  expect((await run(replay.split(" "))).split("\n\n")[0]).toBe(printed.split("\n\n")[0]);
});
