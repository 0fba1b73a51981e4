import { fileURLToPath } from "node:url";
import { describe, expect, inject, test } from "vitest";
import { isSoak } from "../../../../built/seed.ts";
import { editedKvText } from "../fixtures/kv/edited.ts";
import { before, START } from "../fixtures/kv/edits.ts";
import { project } from "../project.ts";

const KV = fileURLToPath(new URL("../fixtures/kv/plain.ts", import.meta.url));
const RAFT = fileURLToPath(new URL("../fixtures/plain.ts", import.meta.url));

interface Graded {
  name: string;
  kind: string;
  verdict: string;
  runs: { error?: string; file?: string }[];
}

const notPassed = (tests: readonly Graded[]) => tests.filter(({ verdict }) => verdict !== "passed");

describe("flotilla lab --kv", { timeout: 600_000 }, () => {
  const seed = () => ["--seed", String(inject("seed"))];

  test("a correct service passes the 23 tests and both searches", async () => {
    const { code, out } = await (await project()).lab("--kv", KV, ...seed(), "--json");
    const tests: Graded[] = JSON.parse(out);
    expect(notPassed(tests)).toEqual([]);
    expect(tests.filter(({ kind }) => kind === "lab")).toHaveLength(23);
    expect(tests.filter(({ kind }) => kind === "search").map(({ name }) => name)).toEqual(["Search4A", "Search4B"]);
    expect(code).toBe(0);
  });

  test("it passes the lab's tests of 4B on a correct Raft", async () => {
    // The second of CI's tests combines the faults of the others.
    const snapshots = isSoak() ? ["Snapshot"] : ["SnapshotRPC4B", "SnapshotUnreliableRecoverConcurrentPartition4B"];
    const { lab } = await project();
    const { out } = await lab("--kv", KV, "--raft", RAFT, ...snapshots, "Speed4B", ...seed(), "--json");
    const tests: Graded[] = JSON.parse(out);
    expect(tests).toHaveLength(isSoak() ? 9 : 3);
    expect(notPassed(tests)).toEqual([]);
  });

  test.each(["kv.mts", "kv.mjs"])("the skeleton %s passes nothing", async (file) => {
    const { lab } = await project();
    expect((await lab("--init-kv", file)).out).toContain(`npx flotilla lab --kv ${file} 4A`);
    const { code, out } = await lab("--kv", file, ...seed());
    expect(out).toContain("Failed 25 of 25 tests");
    expect(code).toBe(1);
  });

  test.each([
    ["this.env.raft.getState(); for (;;);", /^Server \d is in an endless loop/],
    ["while (this.env.raft.getState());", /^Server \d is in an endless loop: it kept calling getState\(\)/],
    ["for (;;) await null;", /^Server \d is in an endless loop: its promises/],
    ['setTimeout(() => Promise.reject(new Error("late")));', /^Server \d threw Error: late\n.*kv\.mts:\d+/],
  ])("a handler that runs `%s` is at fault, and not its Raft", async (code, message) => {
    const { lab } = await project({ "kv.mts": editedKvText([before(START, code)]) });
    const { out } = await lab("--kv", "kv.mts", "--raft", RAFT, "Basic4A", ...seed());
    const [, explanation] = out.split("At fault: kv.mts\n");
    expect(explanation, out).toMatch(message);
    expect(out).toContain(`npx flotilla lab --kv kv.mts --raft ${RAFT} Basic4A`);
  });

  test("a file that cannot be loaded is named", async () => {
    const { lab } = await project({ "kv.cjs": "exports.Server = class {};", "raft.mjs": "" });
    expect(await lab("--kv", "kv.cjs", "Basic4A")).toMatchObject({
      code: 2,
      err: expect.stringMatching(/kv\.cjs cannot .* no class Clerk/),
    });
    expect((await lab("--kv", KV, "--raft", "raft.mjs", "Basic4A")).err).toContain("raft.mjs cannot be loaded");
  });
});
