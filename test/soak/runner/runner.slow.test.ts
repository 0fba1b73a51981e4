import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { parseDuration } from "./duration.ts";
import { playRounds } from "./rounds.ts";
import { findSearches, nameOf, type Search, select } from "./searches.ts";
import { summarize } from "./summary.ts";
import { playTurn, type Turn, type TurnOptions } from "./turn.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

test("a duration may be written in several ways, but needs a unit", () => {
  for (const text of ["90m", "90min", " 90 Minutes ", "1.5h", "1h30m", "1 hour 30 mins", "5400s"]) {
    expect(parseDuration("--for", text), text).toBe(5_400_000);
  }
  for (const text of ["20", "", "0s", "-5m", "20ms", "1 2m", "2 months", "999h"]) {
    expect(() => parseDuration("--for", text)).toThrow(`got "${text}"`);
  }
});

describe("the searches", () => {
  const all = findSearches(ROOT);

  test("are selected by parts of their names or paths", () => {
    const selected = select(all, ["Operator", "./test/adversary/", "deploys", "raft/log"], ["machine"]);
    const names = [
      "adversary/adversary",
      "compatibility/deploys",
      "operator/operator",
      "raft/log",
      "services/object/deploys/deploys",
    ];
    expect(selected.map(nameOf).sort()).toEqual(names);
    expect(() => select(all, ["operator", "opreator"], [])).toThrow('no search matches "opreator"');
  });

  test("reach every seeded script, except measurements and one that needs root", () => {
    const read = (path: string) => readFileSync(join(ROOT, path), "utf8");
    const reached = all.map(({ file }) => file + read(file)).join();
    const unreached = readdirSync(join(ROOT, "test/soak"))
      .filter((name) => name.endsWith(".ts") && /^await run(AsScript|ForMinutes)\(/m.test(read(`test/soak/${name}`)))
      .filter((name) => !reached.includes(`soak/${name}`) && name !== "shared-directory.ts");
    expect(unreached.sort()).toEqual(["hosts-speed.ts", "idle.ts", "overload.ts"]);
  });
});

describe("a soak", () => {
  const searches = ["a", "b", "c"].map((file): Search => ({ kind: "test", file }));

  async function soak(...verdicts: Turn["verdict"][]) {
    const end = new AbortController();
    const turns = await playRounds(searches, { jobs: 1, signal: end.signal }, async (search) => {
      const verdict = verdicts.shift() as Turn["verdict"];
      if (verdicts.length === 0) end.abort();
      const failure = verdict === "failed" && { failure: { reason: "wrong", folder: "kept" } };
      return { search, verdict, ms: 0, command: `repeat ${search.file}`, ...failure };
    });
    return { order: turns.map(({ search }) => search.file).join(""), ...summarize(searches, turns) };
  }

  test("continues without a search that has failed, and ends with its command", async () => {
    const result = await soak("passed", "failed", "passed", "passed", "passed");
    expect(result).toEqual({ order: "abcac", hasPassed: false, text: expect.stringMatching(/repeat b$/) });
  });

  test("names what it has not checked, and passes only if a turn has", async () => {
    const text = expect.stringContaining("No turn for: c\n\nb was stopped");
    expect(await soak("passed", "unfinished")).toMatchObject({ hasPassed: true, text });
    expect(await soak("unfinished")).toMatchObject({ hasPassed: false });
  });
});

describe("a turn", () => {
  function start(kind: Search["kind"], code: string, options: Partial<TurnOptions> = {}) {
    const root = mkdtempSync(join(tmpdir(), "flotilla-turn-"));
    symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"), "junction");
    const file = "planted.test.mjs";
    writeFileSync(join(root, file), code);
    const search: Search = kind === "test" ? { kind, file } : { kind, file, args: String };
    const turn = playTurn(search, 7, { root, stuckMs: 100_000, signal: new AbortController().signal, ...options });
    onTestFinished(async () => {
      const { failure } = await turn;
      if (failure !== undefined) rmSync(failure.folder, { recursive: true });
      rmSync(root, { recursive: true });
    });
    return { root, turn };
  }

  test.for([
    ["throws", "script", "throw new Error('drew ' + process.argv[2])", "drew 7"],
    ["is killed", "script", "console.log('fine'); process.kill(process.pid, 'SIGKILL')", "It ended with"],
    ["ends without figures", "script", "", "It ran no case"],
    ["skips all tests", "test", "import { test } from 'vitest'; test.skip('a', () => {})", "It ran no case"],
  ] as const)("fails if it %s", async ([, kind, code, reason]) => {
    const failure = { reason: expect.stringContaining(reason) };
    expect(await start(kind, code).turn).toMatchObject({ verdict: "failed", failure });
  });

  test("fails if it hangs", async () => {
    const { failure } = await start("script", "for (;;);", { stuckMs: 100 }).turn;
    expect(failure?.reason).toContain("still running");
  });

  test("that is stopped has no verdict, and leaves no descendant", async () => {
    const server = `net.createServer().listen(0, '127.0.0.1', function () {
      fs.writeFileSync('draft', String(this.address().port));
      fs.renameSync('draft', 'port');
    })`;
    const code = `(await import("node:child_process")).spawn(process.execPath, ["-e", ${JSON.stringify(server)}])`;
    const end = new AbortController();
    const { root, turn } = start("script", code, { signal: end.signal });
    await expect.poll(() => existsSync(join(root, "port"))).toBe(true);
    const socket = connect(Number(readFileSync(join(root, "port"), "utf8")), "127.0.0.1", () => end.abort());
    socket.on("error", () => {}).resume();
    expect(await turn).toMatchObject({ verdict: "unfinished" });
    await expect.poll(() => socket.closed).toBe(true);
  });
});

test("an option that npm has taken for itself is refused", () => {
  const args = ["test/soak/runner/main.ts", "--list"];
  const env = { ...process.env, npm_config_for: "2s" };
  const { status, stderr } = spawnSync(process.execPath, args, { cwd: ROOT, env, encoding: "utf8" });
  expect([status, stderr]).toEqual([2, expect.stringContaining("Put -- before the options")]);
});
