import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { inspect } from "../../../src/cli/inspect/command.ts";
import { peerOf } from "../../../src/cluster/directory/identity.ts";
import { readIdentity, SPARE_FILE, writeIdentity } from "../../../src/cluster/directory/identity-file.ts";
import { UsageError } from "../../../src/tools/text/usage-error.ts";
import { until } from "../../soak/load.ts";

const PATIENT = { timeoutMs: 60_000 };

/** The directory of a stopped cluster, and a running cluster. */
let stopped: string;
let live: Supervisor;
let root: string;
/** The index of the last command. Each election adds an entry, so it is not known in advance. */
let last: number;
beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), "flotilla-inspect-test-"));
  stopped = join(root, "stopped");
  live = await Supervisor.start({ directory: stopped });
  await live.propose({ op: "put", key: "bytes", value: Uint8Array.of(1, 2, 3) }, PATIENT);
  const { index } = await live.propose({ op: "put", key: "big", value: 2n ** 60n }, PATIENT);
  for (const peer of live.peers) {
    await until(`${peer.id} has applied all`, async () => (await peer.status()).lastApplied >= index);
    await peer.snapshot();
  }
  last = (await live.propose({ op: "put", key: "k", value: "after" }, PATIENT)).index;
  for (const peer of live.peers) {
    await until(`${peer.id} has applied all`, async () => (await peer.status()).lastApplied >= last);
  }
  await live.stop();
  cpSync(stopped, join(root, "live"), { recursive: true });
  live = await Supervisor.start({ directory: join(root, "live") });
});
afterAll(async () => {
  await live.stop();
  rmSync(root, { recursive: true, force: true });
});

function copied(change: (directory: string) => void = () => {}): string {
  const directory = mkdtempSync(join(tmpdir(), "flotilla-inspect-test-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  cpSync(stopped, directory, { recursive: true });
  change(directory);
  return directory;
}

async function run(...args: string[]): Promise<{ code: number; out: string }> {
  const out: string[] = [];
  const write = vi.spyOn(process.stdout, "write").mockImplementation((text) => out.push(String(text)) > 0);
  try {
    const code = await inspect(args);
    return { code, out: out.join("") };
  } finally {
    write.mockRestore();
  }
}

/** The part of the output of --json that these tests check. */
interface Printed {
  readonly cluster: string;
  readonly problems: string[];
  readonly stores: {
    readonly peer: string;
    readonly sound: boolean;
    readonly hardState: { currentTerm: number };
    readonly log: { firstIndex: number; lastIndex: number };
    readonly snapshot: { index: number };
    readonly problems: string[];
    readonly remarks: string[];
    readonly entries?: { index: number; term: number; kind: string; command: unknown }[];
  }[];
}

async function runJson(...args: string[]): Promise<{ code: number; printed: Printed }> {
  const { code, out } = await run(...args, "--json");
  return { code, printed: JSON.parse(out) };
}

describe("flotilla inspect", () => {
  test("shows what is in the stores of a stopped cluster", async () => {
    const { code, out } = await run(copied());
    expect(code).toBe(0);
    for (const id of ["p1", "p2", "p3"]) expect(out).toMatch(new RegExp(`^${id}: sound`, "m"));
    expect(out).toMatch(/configuration +p1, p2, p3/);
    expect(out).toMatch(/term +\d+, voted for p\d/);
    expect(Number(/snapshot +entries 1\.\.(\d+)/.exec(out)?.[1])).toSatisfy((end: number) => end >= 4 && end < last);
    expect(out).toMatch(/checksums +\d+ good, 0 bad/);
  });

  test("shows what is in the stores of a running cluster without disturbing it", async () => {
    const { code, printed } = await runJson(live.directory);
    expect(code).toBe(0);
    expect(printed.stores.map(({ sound }) => sound)).toEqual([true, true, true]);
    expect(printed.stores[0]?.log.lastIndex).toBeGreaterThanOrEqual(5);
    await live.propose({ op: "put", key: "k", value: "goes on" }, PATIENT);
  });

  test("accepts the directory of a single store, and shows the requested entries", async () => {
    const directory = join(copied(), "p1");
    const { code, printed } = await runJson(directory, "--entries", "1..");
    expect(code).toBe(0);
    expect(printed.stores).toHaveLength(1);
    const { entries = [], log } = printed.stores[0] ?? {};
    expect(entries.map(({ index }) => index)).toEqual(
      Array.from({ length: entries.length }, (_, at) => (log?.firstIndex ?? 0) + at),
    );
    expect(entries.find(({ index }) => index === last)).toMatchObject({
      kind: "command",
      command: { op: "put", key: "k", value: "after" },
    });
    const { out } = await run(directory, "--entries", `${last}..${last}`);
    expect(out).toMatch(
      new RegExp(`^ +${last} +term \\d+ .*command +\\{ op: 'put', key: 'k', value: 'after' \\}$`, "m"),
    );
    expect(await run(directory, "--entries", "..0").catch((error) => error)).toBeInstanceOf(UsageError);
  });

  test("reports broken stores, continues with the others, and exits with code 1", async () => {
    const directory = copied((copy) => {
      truncateSync(join(copy, "p1", "data.mdb"), 20_000);
      writeFileSync(join(copy, "p2", "data.mdb"), "something else");
    });
    const { code, printed } = await runJson(directory);
    expect(code).toBe(1);
    expect(printed.stores.map(({ peer, sound }) => [peer, sound])).toEqual([
      ["p1", false],
      ["p2", false],
      ["p3", true],
    ]);
    expect((await run(directory)).out).toMatch(/^p1: BROKEN.*[\s\S]*problem/m);
  });

  test("finds stores that were swapped, that are missing, and that were never started", async () => {
    const swapped = copied((copy) => {
      renameSync(join(copy, "p1"), join(copy, "aside"));
      renameSync(join(copy, "p2"), join(copy, "p1"));
      renameSync(join(copy, "aside"), join(copy, "p2"));
      rmSync(join(copy, "p3"), { recursive: true });
    });
    const { code, printed } = await runJson(swapped);
    expect(code).toBe(1);
    expect(printed.stores[0]?.problems.join()).toMatch(/expected the store of peer "p1".* found that of peer "p2"/);
    expect(printed.stores[2]?.problems).toEqual(["there is no data file (data.mdb)"]);

    const unborn = copied((copy) => {
      rmSync(join(copy, "p3"), { recursive: true });
      const identity = readIdentity(copy);
      Object.assign(peerOf(identity, "p3"), { born: false });
      writeIdentity(copy, identity);
    });
    const never = await runJson(unborn);
    expect(never.code).toBe(0);
    expect(never.printed.stores[2]?.remarks).toEqual(["it was never started"]);
  });

  test("finds the stores also if cluster.json is missing or broken, and reports that", async () => {
    const spared = await runJson(copied((copy) => rmSync(join(copy, "cluster.json"))));
    expect(spared.code).toBe(1);
    expect(spared.printed.problems).toEqual([expect.stringContaining("is missing; the next start restores it")]);
    const withoutSpares = (damage: (file: string) => void) =>
      copied((copy) => {
        for (const peer of ["p1", "p2", "p3"]) rmSync(join(copy, peer, SPARE_FILE));
        damage(join(copy, "cluster.json"));
      });
    const lost = await runJson(withoutSpares((file) => rmSync(file)));
    expect(lost.code).toBe(1);
    expect(lost.printed.problems).toEqual(["there are stores, but no cluster.json"]);
    expect(lost.printed.stores.map(({ sound }) => sound)).toEqual([true, true, true]);
    const garbage = await runJson(withoutSpares((file) => writeFileSync(file, "{")));
    expect(garbage.code).toBe(1);
    expect(garbage.printed.problems.join()).toContain("cluster.json cannot be parsed");
    expect(garbage.printed.stores).toHaveLength(3);
  });

  test("--help lists the options", async () => {
    const { code, out } = await run("--help");
    expect(code).toBe(0);
    expect(out).toContain("--entries");
  });

  test.each([
    [[], "missing required argument 'source'"],
    [["one", "two"], 'got also "two"'],
    [["nowhere"], "there is no directory"],
    [["--entrys", "1..2"], "unknown option '--entrys'"],
    [[".", "--entries", "5"], 'got "5"'],
    [[".", "--entries", "9..8"], 'got "9..8"'],
    [["EMPTY"], "is neither a cluster's directory nor a store"],
  ])("%j is wrong usage", async (args, message) => {
    const empty = join(copied(), "empty");
    mkdirSync(empty);
    const error = await inspect(args.map((arg) => (arg === "EMPTY" ? empty : arg))).catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(UsageError);
    expect((error as UsageError).message).toContain(message);
  });
});
