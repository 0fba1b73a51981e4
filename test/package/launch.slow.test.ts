import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { makeProject, type Project } from "./project.ts";

// Runs the installed package in apps started in every way that Node supports.

/** An app that starts a cluster, and prints the result of a command. */
const APP = `
  const { Supervisor } = await import("flotilla");
  const { MACHINE: machine, DIRECTORY: directory, DURABILITY: durability, PEERS = 1 } = process.env;
  const supervisor = await Supervisor.start({ peers: Number(PEERS), machine, ...(directory && { directory }), durability });
  console.log((await supervisor.propose({ op: "get", key: "k" }, { timeoutMs: 60_000 })).result ?? "ok");
  await supervisor.stop();
`;
const COUNTING = `
  import { appendFileSync } from "node:fs";
  import { isMainThread, threadId } from "node:worker_threads";
  appendFileSync("preloaded", isMainThread ? "app " : "thread ");
`;
const machineOf = (result: string) =>
  `export default class { apply() { return ${result}; } query() {} snapshot() { return new Uint8Array(); } restore() {} }`;

let project: Project;
beforeAll(async () => {
  project = await makeProject();
  await project.write("app.mjs", APP);
  await project.write("counting.mjs", COUNTING);
});
afterAll(() => project[Symbol.asyncDispose]());

interface Launch {
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string;
  readonly cwd?: string;
}

/** Runs Node in the project. @returns what it printed. */
async function node(flags: readonly string[], { env, input, cwd = project.folder }: Launch = {}): Promise<string> {
  const running = promisify(execFile)(process.execPath, flags, { cwd, env: { ...process.env, ...env } });
  running.child.stdin?.end(input);
  return (await running).stdout;
}

/** The threads in which preloaded modules have run since the last call. */
async function preloaded(): Promise<string> {
  const text = await readFile(join(project.folder, "preloaded"), "utf8").catch(() => "");
  await project.write("preloaded", "");
  return text.trim();
}

describe("an app", () => {
  it("runs its preloads once, in its own thread", async () => {
    const launch = { env: { NODE_OPTIONS: "--import=./counting.mjs", DIRECTORY: "data" } };
    expect(await node(["app.mjs"], launch)).toBe("ok\n");
    // This time, another process verifies the store before it is used.
    expect(await node(["app.mjs"], launch)).toBe("ok\n");
    expect(await preloaded()).toBe("app app");
    expect(await node(["--import", "./counting.mjs", "app.mjs"])).toBe("ok\n");
    expect(await preloaded()).toBe("app");
  });

  it.each([
    ["on the command line", ["--input-type=module", "-e", APP], undefined],
    ["on its standard input", ["--input-type=module"], APP],
    ["under a debugger", ["--inspect=127.0.0.1:0", "app.mjs"], undefined],
    ["with flags that a thread refuses", ["--expose-gc", "--title", "app", "--stack-size=2000", "app.mjs"], undefined],
  ])("may be started %s", async (_, flags, input) => {
    expect(await node(flags, input === undefined ? {} : { input })).toBe("ok\n");
  });

  it("may be started with restricted permissions, if it needs no flushes", async () => {
    const allowed = [
      "--allow-fs-read=*",
      "--allow-fs-write=*",
      "--allow-worker",
      "--allow-addons",
      "--allow-child-process",
    ];
    const flags = ["--permission", ...allowed, "app.mjs"];
    const launch = { env: { DIRECTORY: "restricted", DURABILITY: "process" } };
    expect(await node(flags, launch)).toBe("ok\n");
    // The store of a stopped cluster could not be flushed, so it counts as that of a cluster that was killed.
    expect(await node(flags, launch)).toBe("ok\n");
    await expect(node(flags)).rejects.toThrow("forbids fsync");
    expect(await node(["app.mjs"], { env: { DIRECTORY: "restricted" } })).toBe("ok\n");
  });

  it("may be in a folder whose name has special characters of URLs", async () => {
    await using other = await makeProject("C# 100% ü?", ["lmdb"]);
    await other.write("app.mjs", APP);
    expect(await node(["app.mjs"], { cwd: other.folder })).toBe("ok\n");
  });
});

describe("a state machine", () => {
  const machine = { env: { MACHINE: "machine.mjs", PEERS: "3" } };

  it("that needs the app's module hooks makes the preloads run in the peers' threads too", async () => {
    const hook = `export async function resolve(specifier, context, next) {
      return specifier === "the answer" ? { url: "data:text/javascript,export default 42", shortCircuit: true } : next(specifier, context);
    }`;
    const hooks = `import { register } from "node:module"; register(${JSON.stringify(`data:text/javascript,${encodeURIComponent(hook)}`)});`;
    await project.write("hooks.mjs", `import "./counting.mjs"; ${hooks}`);
    await project.write("machine.mjs", `import answer from "the answer"; ${machineOf("answer")}`);
    expect(await node(["--import", "./hooks.mjs", "app.mjs"], machine)).toBe("42\n");
    expect(await preloaded()).toMatch(/^app( thread){2,3}$/);
  });

  it("that throws while it is loaded is reported, and no preload runs for it", async () => {
    await project.write("machine.mjs", `throw new Error("no licence"); ${machineOf("1")}`);
    await expect(node(["--import", "./counting.mjs", "app.mjs"], machine)).rejects.toThrow("no licence");
    expect(await preloaded()).toBe("app");
  });

  it("that cannot be loaded with preloads either is reported together with their error", async () => {
    await project.write(
      "failing.mjs",
      `import { isMainThread } from "node:worker_threads"; if (!isMainThread) throw new Error("the port is taken");`,
    );
    await project.write("machine.mjs", `import "./nowhere.mjs"; ${machineOf("1")}`);
    await expect(node(["--import", "./failing.mjs", "app.mjs"], machine)).rejects.toThrow(
      /nowhere\.mjs.*--import \.\/failing\.mjs.*the port is taken/s,
    );
  });
});
