import { execFile } from "node:child_process";
import { mkdtemp, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { makeProject, type Project } from "./project.ts";

// The threads to which a flag of Node.js applies (docs/runtime/deploying.md), for each way to give it. One run of an app serves many
// rows. launchers.slow.test.ts has `--watch` and `--test`.

type Flags = Readonly<Record<string, true | number | string | readonly string[]>>;

const WAYS = ["the command line", "NODE_OPTIONS", "NODE_OPTIONS of an env file", "a configuration file"] as const;
type Way = (typeof WAYS)[number];

interface Row {
  readonly flag: string;
  readonly value: Flags[string];
  /** An expression that is true in a thread to which the flag applies. */
  readonly probe: string;
  readonly applies: "the app's thread" | "all threads";
  /** The ways in which Node.js accepts the flag, if not all. */
  readonly ways?: readonly Way[];
}

const ROWS: readonly Row[] = [
  { flag: "import", value: ["../imported.js"], probe: "globalThis.imported", applies: "the app's thread" },
  { flag: "require", value: ["../required.cjs"], probe: "globalThis.required", applies: "the app's thread" },
  { flag: "experimental-loader", value: ["../hooks.js"], probe: "hooked", applies: "the app's thread" },
  { flag: "conditions", value: ["production"], probe: "isProduction", applies: "all threads" },
  { flag: "enable-source-maps", value: true, probe: "process.sourceMapsEnabled", applies: "all threads" },
  {
    flag: "max-old-space-size",
    value: 300,
    probe: "heapMb >= 300 && heapMb < 500",
    applies: "all threads",
    ways: WAYS.filter((way) => way !== "a configuration file"),
  },
  { flag: "stack-size", value: 6000, probe: "depth() > 50_000", applies: "all threads", ways: ["the command line"] },
  {
    flag: "env-file",
    value: ["../stage.env"],
    probe: "process.env.FROM_FILE",
    applies: "all threads",
    ways: ["the command line"],
  },
];

const PROBES = `
  import { getHeapStatistics } from "node:v8";
  import { threadId } from "node:worker_threads";
  import isProduction from "#is-production";
  import hooked from "./no.js?hook";

  const heapMb = getHeapStatistics().heap_size_limit / 2 ** 20;
  function depth() { try { return depth() + 1; } catch { return 0; } }
  process.emitWarning("a warning of thread " + threadId, { code: "PROBE" });
  export default {
    threadId,
    isRestricted: process.permission?.has("fs.write", "/") === false,
    ${ROWS.map(({ flag, probe }) => `"${flag}": Boolean(${probe})`).join(",\n")}
  };
`;

const FILES = {
  "package.json": JSON.stringify({
    type: "module",
    imports: { "#is-production": { production: "./yes.js", default: "./no.js" } },
  }),
  "yes.js": "export default true;",
  "no.js": "export default false;",
  "imported.js": "globalThis.imported = true;",
  "required.cjs": "globalThis.required = true;",
  "hooks.js": `export const resolve = (name, context, next) => next(name.replace("no.js?hook", "yes.js"), context);`,
  "stage.env": "FROM_FILE=1",
  "probes.js": PROBES,
  "machine.js": `import probes from "./probes.js";
    export default class { apply() {} query() { return probes; } snapshot() { return new Uint8Array(); } restore() {} }`,
  "classes.js": `export default { Probe: class Probe { read() { return globalThis.probes; } } };
    globalThis.probes = (await import("./probes.js")).default;`,
  "app.js": `
    import { createWriteStream } from "node:fs";
    import { open, Supervisor } from "flotilla";
    import app from "./probes.js";

    const options = { peers: 1, durability: "process" };
    const machine = new URL("./machine.js", import.meta.url);
    const supervisor = await Supervisor.start({ ...options, machine, directory: "machine" });
    const peer = await supervisor.query("probes");
    // Another process reads the store.
    await supervisor.backup(createWriteStream("backup"));
    await supervisor.stop();
    const objects = await open(new URL("./classes.js", import.meta.url), { ...options, directory: "objects" });
    const runner = await objects.Probe.get("a").read();
    await objects.stop();
    console.log(JSON.stringify([app, peer, runner]));`,
};

let project: Project;
beforeAll(async () => {
  project = await makeProject();
  for (const [name, text] of Object.entries(FILES)) await project.write(name, text);
});
afterAll(() => project[Symbol.asyncDispose]());

/** Runs the app in a new folder. `seen` returns a probe's values in the app's thread, a peer and a runner of objects. */
async function run(way: Way, flags: Flags) {
  const cwd = await mkdtemp(join(project.folder, "run-"));
  const words = Object.entries(flags).flatMap(([flag, values]) =>
    [values].flat().map((value) => (value === true ? `--${flag}` : `--${flag}=${value}`)),
  );
  await writeFile(join(cwd, "node.json"), JSON.stringify({ nodeOptions: flags }));
  await writeFile(join(cwd, "node.env"), `NODE_OPTIONS="${words.join(" ")}"`);
  const args = {
    "the command line": words,
    NODE_OPTIONS: [],
    "NODE_OPTIONS of an env file": ["--env-file=node.env"],
    "a configuration file": ["--experimental-config-file=node.json"],
  }[way];
  const env = { ...process.env, NODE_OPTIONS: way === "NODE_OPTIONS" ? words.join(" ") : undefined };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [...args, "../app.js"], { cwd, env });
  const threads: Record<string, unknown>[] = JSON.parse(stdout);
  return { cwd, stderr, seen: (probe: string) => threads.map((thread) => thread[probe]) };
}

it("without flags, every probe is false and every thread prints its warning", async () => {
  const { seen, stderr } = await run("the command line", {});
  for (const flag of [...ROWS.map(({ flag }) => flag), "isRestricted"]) {
    expect(seen(flag), flag).toEqual([false, false, false]);
  }
  for (const id of seen("threadId")) expect(stderr).toContain(`a warning of thread ${id}\n`);
});

describe.each(WAYS)("given by %s", (way) => {
  const rows = ROWS.filter(({ ways = WAYS }) => ways.includes(way));
  let result: Awaited<ReturnType<typeof run>>;
  beforeAll(async () => {
    const flags = Object.fromEntries(rows.map(({ flag, value }) => [flag, value]));
    result = await run(way, { ...flags, "disable-warning": ["PROBE"] });
  });

  it.each(rows)("the flag $flag applies to $applies", ({ flag, applies }) => {
    expect(result.seen(flag)).toEqual([true, applies === "all threads", applies === "all threads"]);
  });

  it("--disable-warning applies to all threads", () => {
    expect(result.stderr).not.toContain("a warning of thread");
  });

  it("--permission applies to all threads", async () => {
    const { seen } = await run(way, {
      permission: true,
      "allow-fs-read": ["*"],
      "allow-fs-write": [project.folder],
      "allow-worker": true,
      "allow-addons": true,
      "allow-child-process": true,
    });
    expect(seen("isRestricted")).toEqual([true, true, true]);
  });
});

it("--cpu-prof writes a profile of each thread", async () => {
  const { cwd, seen } = await run("the command line", { "cpu-prof": true });
  const profiled = (await readdir(cwd)).map((name) => Number(name.match(/\.(\d+)\.\d+\.cpuprofile$/)?.[1]));
  expect(profiled).toEqual(expect.arrayContaining(seen("threadId")));
});

it("--disallow-code-generation-from-strings fails the start, as the manual says", async () => {
  await expect(run("the command line", { "disallow-code-generation-from-strings": true })).rejects.toThrow(
    "start Node.js without --disallow-code-generation-from-strings",
  );
});
