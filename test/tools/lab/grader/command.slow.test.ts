import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { command } from "../../../built/command.ts";
import { project } from "./project.ts";

const PLAIN = fileURLToPath(new URL("fixtures/plain.ts", import.meta.url));
const ELECTION = "InitialElection3A";

const VOTE = "{ term: 1, candidateId: 1, lastLogIndex: 0, lastLogTerm: 0 }";

/** A class whose peer 1 runs `code`, on line 4, after 10 ms. */
function solution(code: string, members = ""): string {
  return `export default class Raft {
    constructor(env) { if (env.me === 1) setTimeout(() => this.run(env), 10); }
    async run(env) { console.log("about to run");
      ${code}
    }
    getState() { return { term: 0, isLeader: false }; }
    requestVote() { return { term: 0, voteGranted: false }; }
    ${members}
  }`;
}

describe("flotilla lab --raft", { timeout: 120_000 }, () => {
  test("a correct solution passes the scripts, the 28 tests and the searches", async () => {
    const { code, out, err } = await (await project()).lab("--raft", PLAIN, "--seed", "1", "--json");
    expect(err).not.toContain("DeprecationWarning");
    const tests: { kind: string; part: string; passed: boolean; verdict: string }[] = JSON.parse(out);
    expect(tests.filter(({ passed, verdict }) => !passed || verdict !== "passed")).toEqual([]);
    expect(tests.filter(({ kind }) => kind === "lab")).toHaveLength(28);
    expect(tests[0]?.kind).toBe("script");
    for (const part of ["3A", "3B", "3C", "3D"]) {
      expect(tests.findLast((one) => one.part === part)).toMatchObject({ name: `Search${part}`, kind: "search" });
    }
    expect(code).toBe(0);
  });

  test("the table fits in 100 columns, and the first failure comes before the others", async () => {
    const { lab } = await project({ "raft.mjs": "export default class { constructor() { null.x; } }" });
    const { out } = await lab("--raft", "raft.mjs", "--seed", "1");
    const [table = "", counts, first, ...rest] = out.split("\n\n");
    expect(table).toContain("Search3D");
    expect(table.split("\n").filter((line) => line.length > 100)).toEqual([]);
    expect(counts).toMatch(/^Failed (\d+) of \1 tests, with seed 1\.$/);
    expect(first).toContain(`The first failure: ${table.split("\n")[2]?.split(" ")[0]} `);
    expect(rest.at(-1)).toMatch(/^Later failures.*and \d+ more/s);
  });

  test("a test without a verdict says so, and a run without any verdict does not pass", async () => {
    const { cwd, lab } = await project({ "raft.mjs": solution("") });
    const args = ["--raft", "raft.mjs", "Search3A", "--seed", "1"];
    const reason = "no peer became the leader";
    const { code, out } = await lab(...args, "--page", "a.html");
    expect(out).toMatch(/^Search3A .* no verdict$/m);
    expect(out).toContain(`None failed, but 1 test has no verdict:\n  Search3A: ${reason}`);
    expect(code).toBe(1);
    expect(await readFile(join(cwd, "a.html"), "utf8")).toContain(reason);
    const none = { passed: true, verdict: "none" };
    expect(JSON.parse((await lab(...args, "--json")).out)).toMatchObject([{ ...none, runs: [{ ...none, reason }] }]);
  });

  test("a failure of the search has a rule, a short timeline, and a command that repeats it", async () => {
    const { lab } = await project({ "raft.mts": (await readFile(PLAIN, "utf8")).replace("|| !isFree", "") });
    const [search] = JSON.parse((await lab("--raft", "raft.mts", "Search3A", "--seed", "1", "--json")).out);
    expect(search).toMatchObject({ kind: "search", passed: false, verdict: "failed" });
    const { rule, error, timeline, command } = search.runs[0];
    expect(rule).toContain("at most one candidate");
    expect(timeline.join()).not.toContain("omitted");
    const { code, out } = await lab(...command.split(" ").slice(3));
    expect(out).toContain([`Rule: ${rule}`, error, "", ...timeline].join("\n"));
    expect(code).toBe(1);
  });

  test.each([
    ["a rejection", solution("null.x;"), /Peer 1 threw TypeError.*\n.*raft\.mjs:4:/],
    ["an exception", solution("setTimeout(() => null.x);"), /Peer 1 threw TypeError.*\n.*raft\.mjs:4:/],
    ["a loop of code", solution("setTimeout(() => { for (;;); });"), /Peer 1 is in an endless loop.*about to run/s],
    ["a loop of promises", solution("for (;;) await null;"), /Peer 1 is in an endless loop/],
    [
      "a loop of microtasks",
      solution("const again = () => queueMicrotask(again); again();"),
      /Peer 1 is in an endless/,
    ],
    [
      "a loop of promises from a constructor",
      solution("for (;;) await null;").replace("setTimeout(() => this.run(env), 10)", "this.run(env)"),
      /Peer 1 is in an endless loop.*about to run/s,
    ],
    ["a loop of messages", solution(`for (;;) await env.call(0, "requestVote", ${VOTE});`), /Peer 1 is in an endless/],
    ["a wrong request", solution(`env.call(0, "requestVote", { term: 1 });`), /`candidateId` must be/],
    [
      "a wrong reply",
      solution(`env.call(0, "requestVote", ${VOTE});`, "requestVote() { return { term: 1, granted: true }; }"),
      /Peer 0 .* reply to requestVote .*`voteGranted` must be true or false, but is undefined/,
    ],
    ["a wrong apply", solution("env.apply({ command: 1 });"), /`index` must be/],
    ["a gap", solution("env.apply({ index: 2, command: 1 });"), /Rule: §5\.3.*\nPeer 1 applied index 2/],
    ["an entry of its own", solution("env.apply({ index: 1, command: null });"), /which nobody has proposed/],
    ["no leader", solution(""), /Rule: §5\.2.*\nNo leader/],
  ])("%s fails with exit code 1", async (_, text, expected) => {
    const { lab } = await project({ "raft.mjs": text });
    const { code, out } = await lab("--raft", "raft.mjs", "initialelection2a", "--seed", "7");
    expect(out).toMatch(expected);
    expect(out.trimEnd().split("\n").at(-1)).toBe(`  npx flotilla lab --raft raft.mjs ${ELECTION} --seed 7`);
    expect(code).toBe(1);
  });

  test.each([
    ["missing.mjs", /no such file/],
    ["syntax.mjs", /SyntaxError/],
    ["named.mjs", /export default class/],
  ])("%s cannot be loaded: exit code 2", async (file, expected) => {
    const { lab } = await project({ "syntax.mjs": "class {", "named.mjs": "export class Raft {}" });
    expect(await lab("--raft", file, ELECTION)).toEqual({ code: 2, out: "", err: expect.stringMatching(expected) });
  });

  test.each([
    ["module", "ts"],
    ["commonjs", "ts"],
    ["module", "cts"],
    ["module", "js"],
  ])("in a project of type %s, a run in %s repeats whatever ran before it", async (type, extension) => {
    const { lab } = await project({
      "package.json": JSON.stringify({ type }),
      [`state.${extension}`]: `
        export const state = { peers: 0, drawn: Math.random() };
        export const { now } = Date;`,
      [`my raft.${extension}`]: `
        import { randomInt } from "node:crypto";
        import { setTimeout as after } from "node:timers";
        import { setTimeout as sleep } from "node:timers/promises";
        import { now, state } from "./state.${extension}";
        ${solution(`
          const log = (what) => console.log(what + "@" + performance.now());
          const timer = after(() => log("refreshed"), 100).unref();
          clearTimeout(+setTimeout(() => log("cleared"), 1));
          await sleep(1000, 0, { signal: AbortSignal.timeout(50) }).catch((error) => log(error.name));
          timer.refresh();
          const values = [++state.peers, state.drawn, randomInt(1e9), now(), +new Date(), process.hrtime.bigint()];
          for (const value of [...values, process.hrtime()[1], crypto.randomUUID()]) console.log(value);
        `)}`,
    });
    const args = ["--raft", `my raft.${extension}`, ELECTION, "--json"];
    // This run compiles the files, and the last of the others finds them in the loader's cache.
    const one = await lab(...args, "--seed", "12");
    const many = await lab(...args, "--seed", "1", "--times", "12");
    const [run] = JSON.parse(one.out)[0].runs;
    expect(JSON.parse(many.out)[0].runs.at(-1)).toEqual(run);
    expect(many.err).toContain("1 of 12 runs");
    expect(run.timeline.join()).toMatch(/AbortError@60\b.*refreshed@160\b/);
    expect(run.timeline.join()).not.toContain("cleared");
    expect(run.command).toMatch(/--raft ['"]my raft\.c?[jt]s['"] /);
  });

  test.each(["cjs", "cts"])("the error of a required file names the line in %s that required it", async (extension) => {
    const { lab } = await project({
      [`raft.${extension}`]: `\nrequire("./broken.cjs");\n${solution("").replace("export default", "module.exports =")}`,
      "broken.cjs": "null.x;",
    });
    const { code, err } = await lab("--raft", `raft.${extension}`, ELECTION);
    expect(err).toMatch(/TypeError.*raft\.c[jt]s:2:1/s);
    expect(code).toBe(2);
  });

  test("--times counts the seeds that fail, --trace shows each run, and --page draws the first failure", async () => {
    const text = solution("").replace("export default", "module.exports =");
    const { cwd, lab } = await project({ "raft.cjs": text });
    const { out } = await lab(..."--raft raft.cjs Initial --seed 5 --times 3 --trace --page a.html".split(" "));
    expect(out).toContain("3 of 3 seeds failed");
    expect(out).toContain(`--- ${ELECTION}, seed 7`);
    expect(await readFile(join(cwd, "a.html"), "utf8")).toContain(`${ELECTION} --seed 5`);
  });

  test("a whole name selects one test, so that a failure's command repeats nothing else", async () => {
    const { lab } = await project({ "raft.mjs": solution("null.x;") });
    const { out } = await lab("--raft", "raft.mjs", "ReliableChurn3C", "--json");
    expect(JSON.parse(out)).toMatchObject([{ name: "ReliableChurn3C" }]);
  });

  test("a breakpoint stops the time, and is no endless loop", async () => {
    const { cwd } = await project({ "raft.mjs": solution('debugger; throw new Error("at " + performance.now());') });
    const preload = new URL("fixtures/debugger.mjs", import.meta.url).href;
    const args = ["--import", preload, command(), "lab", "--raft", "raft.mjs", ELECTION];
    const { stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: "utf8", timeout: 100_000 });
    expect(stderr).toContain("paused");
    expect(stdout).toContain("Peer 1 threw Error: at 10\n");
  });

  test("--init overwrites nothing", async () => {
    const { cwd, lab } = await project({ "mine.ts": "mine" });
    expect((await lab("--init", "mine.ts")).code).toBe(2);
    expect(await readFile(join(cwd, "mine.ts"), "utf8")).toBe("mine");
    expect((await lab("--init", "raft.ts")).code).toBe(0);
    expect((await lab("--raft", "raft.ts", ELECTION)).code).toBe(1);
  });

  test.skipIf(process.platform === "win32")("Ctrl-C ends it with exit code 130", async () => {
    const child = spawn(process.execPath, [command(), "lab", "--raft", PLAIN, "--times", "1000"]);
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child.stderr, "data");
    child.kill("SIGINT");
    expect(await once(child, "exit")).toEqual([130, null]);
  });
});
