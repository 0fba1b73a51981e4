import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { flotilla } from "../../../../../src/cli/commands.ts";
import { UsageError } from "../../../../../src/tools/text/usage-error.ts";
import { editedKv, editedKvText } from "../fixtures/kv/edited.ts";
import { DEDUPLICATE, without } from "../fixtures/kv/edits.ts";
import { project } from "../project.ts";
import { grade } from "./grade.ts";

describe("flotilla lab --kv", { timeout: 120_000 }, () => {
  test("names an append that was applied twice, in the JSON, its timeline and the page", async () => {
    const { cwd, lab } = await project({ "kv.mts": editedKvText([without(DEDUPLICATE)]) });
    const args = ["--kv", "kv.mts", "SnapshotRPC4B", "UnreliableOneKey4A", "--seed", "1"];
    const { code, out } = await lab(...args, "--json", "--page", "a.html");
    const [unreliable, reliable] = JSON.parse(out);
    expect({ code, verdicts: [unreliable.verdict, reliable.verdict] }).toEqual({
      code: 1,
      verdicts: ["failed", "passed"],
    });
    const { error, file, timeline, command } = unreliable.runs[0];
    const [, append = "no append"] = /^Clerk \d's (append\(.*?\)) was applied twice/.exec(error) ?? [];
    expect(timeline.join("\n")).toContain(append);
    expect({ file, command }).toEqual({
      file: "kv.mts",
      command: "npx flotilla lab --kv kv.mts UnreliableOneKey4A --seed 1",
    });
    expect(await readFile(join(cwd, "a.html"), "utf8")).toMatch(/"kind":"start involved".*"kind":"failure"/);
  });

  test("a seed repeats a run", async () => {
    const run = async () => (await grade("OnePartition4A", editedKv([]), 7)).sandbox.events;
    expect(await run()).toEqual(await run());
  });

  test.each([
    [["--kv", "a.ts", "--kv", "b.ts"], '--kv takes one file, but got "a.ts" and "b.ts"'],
    [["--raft", "raft.ts", "4A"], "with --kv they are 4A and 4B"],
    [["--raft", "raft.ts", "3A", "SnapshotRPC4B"], 'no lab test matches "SnapshotRPC4B"'],
    [["--kv", "kv.ts", "3A"], "With --raft alone the parts are 3A to 3D"],
    [["--kv", "kv.ts", "VersionedPut4A"], 'no lab test matches "VersionedPut4A"'],
    [["--kv", "kv.ts", "Membership"], 'no lab test matches "Membership"'],
    [["--init-kv", "kv.ts", "--kv", "kv.ts"], "cannot be used with option '--kv <file>'"],
    [["--init-kv", "kv.py"], "--init-kv: expected a file such as kv.ts or kv.js"],
  ])("%j is wrong usage", async (args, message) => {
    const error = await flotilla(["lab", ...args]).catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(UsageError);
    expect((error as UsageError).message).toContain(message);
  });
});
