import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { transformSync } from "esbuild";
import { describe, expect, onTestFinished, test } from "vitest";
import { command } from "../../../built/command.ts";
import { project } from "./project.ts";

const PLAIN = await readFile(fileURLToPath(new URL("fixtures/plain.ts", import.meta.url)), "utf8");
/** It loads without tsx. */
const PLAIN_JS = transformSync(PLAIN, { loader: "ts" }).code;
const VOTE = "requestVote(args: RequestVoteArgs) {";
const TYPO = "export const first = 1;\nconst second = ;\n";

type Figures = { name: string; verdict: string; runs: unknown[] }[];
const namesOf = (figures: Figures) => figures.map(({ name, verdict, runs }) => `${name} ${verdict} ${runs.length}`);

describe("grading a class", { timeout: 120_000 }, () => {
  test("--json has nothing that a logger writes to descriptor 1", async () => {
    const text = `import { writeSync } from "node:fs";\n${PLAIN.replace(VOTE, '$& writeSync(1, "asked\\n");')}`;
    const { lab } = await project({ "raft.mts": text });
    const { code, out, err } = await lab("--raft", "raft.mts", "TestInitialElection3A", "--json");
    expect([code, namesOf(JSON.parse(out))]).toEqual([0, ["InitialElection3A passed 1"]]);
    expect(err).toContain("asked");
  });

  test.skipIf(process.platform !== "linux")("the threads that each load starts do not pile up", async () => {
    const starts = `import { readdirSync, writeSync } from "node:fs";
      import { Worker } from "node:worker_threads";
      new Worker("setInterval(() => {}, 1000)", { eval: true }).unref();
      writeSync(2, "threads " + readdirSync("/proc/self/task").length + "\\n");`;
    const { lab } = await project({ "raft.mjs": `${starts}\n${PLAIN_JS}` });
    const times = 30 * (await import("node:os")).availableParallelism();
    const { err } = await lab("--raft", "raft.mjs", "OneVote3A", "--times", String(times));
    const counts = Array.from(err.matchAll(/threads (\d+)/g), ([, count]) => Number(count));
    expect(counts).toHaveLength(times);
    expect(Math.max(...counts) - Math.min(...counts)).toBeLessThan(times / 2);
  });

  test.skipIf(process.platform === "win32").each([
    ["SIGINT", [130, null]],
    ["SIGTERM", [143, null]],
    ["SIGKILL", [null, "SIGKILL"]],
  ] as const)("%s ends --json and its child process", async (signal, exit) => {
    const { cwd } = await project({ "raft.mjs": PLAIN_JS });
    const child = spawn(process.execPath, [command(), "lab", "--raft", "raft.mjs", "--times", "1000", "--json"], {
      cwd,
    });
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child.stderr, "data");
    child.kill(signal);
    child.stdout.resume();
    // The pipes close only when both processes have ended.
    expect(await once(child, "close")).toEqual(exit);
  });

  test("--fail-fast stops at the first failure, and --json-file writes beside the table", async () => {
    const { cwd, lab } = await project({ "raft.mjs": PLAIN_JS.replace("|| !isFree", "") });
    const args = ["GrantVote3A", "OneVote3A", "Search3B", "--times", "2", "--fail-fast", "--json-file", "grade.json"];
    const { code, out } = await lab("--raft", "raft.mjs", ...args);
    expect(out).toMatch(/OneVote3A +0\/1.*Not run after the first failure: 1\./s);
    const figures = JSON.parse(await readFile(join(cwd, "grade.json"), "utf8"));
    expect([code, ...namesOf(figures)]).toEqual([1, "GrantVote3A passed 2", "OneVote3A failed 1", "Search3B failed 0"]);

    expect((await lab("--raft", "missing.mts", ...args)).code).toBe(2);
    expect(await readFile(join(cwd, "grade.json"), "utf8")).toBe("");
    expect((await lab("--raft", "raft.mjs", "--json-file", "./raft.mjs")).err).toContain("is the solution");
  });

  test("with --json, an endless loop shows its line, and ends only its part", async () => {
    const forgets = "const sleep = () => new Promise((resolve) => setTimeout(resolve, 10)); for (;;) sleep();";
    const { lab } = await project({ "raft.mts": PLAIN.replace("start(command: unknown) {", `$& ${forgets}`) });
    const { out } = await lab("--raft", "raft.mts", "BasicAgree3B", "Backup3B", "SavedVote3C", "--json");
    const figures = JSON.parse(out);
    expect(namesOf(figures)).toEqual(["BasicAgree3B failed 1", "Backup3B failed 0", "SavedVote3C passed 1"]);
    const line = PLAIN.slice(0, PLAIN.indexOf("start(command: unknown) {")).split("\n").length;
    expect(figures[0].runs[0].error).toContain(`raft.mts:${line}:`);
  });

  test.each([
    ["--raft", "typo.mjs", "typo.mjs"],
    ["--raft", "imports-js.mjs", "typo.mjs"],
    ["--raft", "imports-js.mts", "typo.mjs"],
    ["--raft", "imports-ts.mts", "typed.ts"],
    ["--raft", "open.mjs", "open.mjs"],
    ["--raft", "typo.cjs", "typo.cjs"],
    ["--kv", "imports-js.mjs", "typo.mjs"],
  ])("with %s %s, a syntax error shows line 2 of %s", async (flag, entry, file) => {
    const { lab } = await project({
      ...{ "typo.mjs": TYPO, "typed.ts": TYPO, "typo.cjs": TYPO.replace("export ", "") },
      ...{ "imports-js.mjs": 'import "./typo.mjs";', "imports-js.mts": 'import "./typo.mjs";' },
      "open.mjs": "export default class {\n",
      "imports-ts.mts": 'import "./typed.ts";',
    });
    // A single test needs only one thread.
    const { code, err } = await lab(flag, entry, flag === "--kv" ? "Basic4A" : "OneVote3A");
    expect(err).toContain(`${file}:2`);
    expect(code).toBe(2);
  });

  test("a submission outside the project is loaded with flotilla's tsx", async () => {
    const elsewhere = await project();
    await rm(join(elsewhere.cwd, "node_modules"));
    await writeFile(join(elsewhere.cwd, "raft.ts"), `enum Unused { A }\n${PLAIN}`);
    const { lab } = await project();
    expect(await lab("--raft", join(elsewhere.cwd, "raft.ts"), "OneVote3A")).toMatchObject({ code: 0, err: "" });
  });

  test("a name that matches nothing lists the scripts", async () => {
    const { lab } = await project({ "raft.mts": PLAIN });
    expect((await lab("--raft", "raft.mts", "OneVoet")).err).toMatch(/no lab test matches "OneVoet".*OneVote3A/s);
  });
});
