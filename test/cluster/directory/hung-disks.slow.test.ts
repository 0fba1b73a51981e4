import { execFile, execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Supervisor } from "../../../src/index.ts";
import { HUNG_SECONDS } from "../../../src/storage/inspection/hung-disk.ts";
import { command } from "../../built/command.ts";
import { compiled } from "../../built/compiled.ts";
import { seeds } from "../../built/seed.ts";
import { canRecord } from "../../soak/power/recording.ts";

// One disk of three hangs or is slow at a file operation; see fixtures/hung-disk.ts. CI plays one kind of operation for each
// subject, the soak others, and FLOTILLA_TEST_SEED=1-14 all. The cases mostly wait, so they run together.

const folder = realpathSync(mkdtempSync(join(tmpdir(), "flotilla-test-")));
const library = join(folder, "blocker.so");
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const SUBJECTS = ["peer", "supervisor.backup", "backup", "salvage", "inspect"];
const CASES = seeds(1).flatMap((seed) => SUBJECTS.map((subject) => ({ subject, seed })));

const SLOW_CASES = [
  ...CASES.filter(({ subject }) => subject !== "peer"),
  { subject: "salvage", seed: "state" },
  { subject: "inspect", seed: "state" },
];

async function play(name: string, subject: string, seed: number | string, settings = {}): Promise<void> {
  const root = join(folder, `${name}-${subject}-${seed}`);
  mkdirSync(root);
  const disk = join(root, "a");
  const scope = subject === "peer" ? { BLOCK_SCOPE: join(disk, "p1"), BLOCK_WORKERS: "1" } : { BLOCK_SCOPE: disk };
  const env = { ...process.env, LD_PRELOAD: library, BLOCK_CONTROL: root, BLOCK_DISK: disk, ...scope, ...settings };
  const args = [compiled("test/cluster/directory/fixtures/hung-disk.ts"), root, subject, String(seed), command()];
  const options = { env, timeout: 100_000, killSignal: "SIGKILL" } as const;
  await promisify(execFile)(process.execPath, args, options)
    .catch(({ stdout, stderr, signal }) => expect.fail(`${stdout} ${signal ?? stderr}`))
    .finally(() => rmSync(join(root, "hung"), { force: true }));
  expect(readFileSync(join(root, "count")).length).toBeGreaterThan(0);
}

describe.runIf(canRecord()).concurrent("a disk that hangs", () => {
  beforeAll(() => {
    const source = fileURLToPath(new URL("fixtures/blocker.c", import.meta.url));
    execFileSync("cc", ["-shared", "-fPIC", "-o", library, source, "-ldl"]);
  });

  test.for(CASES)("is named, and stalls nothing else: $subject, seed $seed", ({ subject, seed }) =>
    play("hung", subject, seed),
  );

  test.for(SLOW_CASES)("differs from a slow one: $subject, seed $seed", ({ subject, seed }) =>
    play("slow", subject, seed, { BLOCK_SLOWLY: "1" }),
  );

  test("is not suspected while a backup waits for its target", async ({ expect }) => {
    await using cluster = await Supervisor.start({ directory: join(folder, "slow-target"), peers: 1 });
    const value = "v".repeat(500_000);
    for (const key of "abcd") await cluster.propose({ op: "put", key, value }, { timeoutMs: 60_000 });
    const target = new PassThrough();
    const written = cluster.backup(target);
    await expect.poll(() => target.readableLength, { timeout: 60_000 }).toBeGreaterThan(0);
    await delay((HUNG_SECONDS + 3) * 1_000);
    const [{ length }, result] = await Promise.all([buffer(target), written]);
    expect(result).toEqual(expect.objectContaining({ bytes: length }));
    expect(length).toBeGreaterThan(4 * value.length);
  });
});
