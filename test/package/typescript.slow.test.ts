import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, readdir, readFile, realpath, rename, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { isSoak } from "../built/seed.ts";
import { withoutStallWarning } from "../fixtures/stall-warning.ts";
import { makeProject, type Project } from "./project.ts";

// State machines in TypeScript, run by the installed package.

const UNDER_TSX = ["--import", "tsx"];

/** Prints the result of a command, or the error of the start. */
const APP = `
  import { Supervisor } from "flotilla";
  try {
    const supervisor = await Supervisor.start({ peers: 1, machine: new URL("./machine.ts", import.meta.url) });
    console.log(JSON.stringify((await supervisor.propose(1, { timeoutMs: 60_000 })).result));
    await supervisor.stop();
  } catch ({ code, message }) {
    console.log(JSON.stringify({ code, message }));
  }
`;

/** A machine whose commands return `result`, and whether tsx's loader has loaded it. */
const machineOf = (result: string, head = "") => `${head}
export default class Machine { static loader = ".ts" in process.getBuiltinModule("module")._extensions;
  apply(): unknown { return { loader: Machine.loader, result: ${result} }; }
  query() {} snapshot() { return new Uint8Array(); } restore() {}
}`;

const IN_JAVASCRIPT = {
  "app.mjs": APP.replace("machine.ts", "machine.js"),
  "machine.js": machineOf("1").replace(": unknown", ""),
};

const tsconfigOf = (rest: object, options = {}) =>
  JSON.stringify({ compilerOptions: { target: "es2022", useDefineForClassFields: false, ...options }, ...rest });

const CJS = { "package.json": "{}" };
const packageOf = (folder: string, manifest: object, files: Files): Files =>
  Object.fromEntries(
    Object.entries({ "package.json": JSON.stringify(manifest), ...files }).map(([name, text]) => [
      `${folder}/${name}`,
      text,
    ]),
  );
const dualPackage = (folder: string, name: string) =>
  packageOf(
    `${folder}/dual`,
    { exports: { import: "./a.mjs", require: "./a.cjs" } },
    { "a.mjs": `export const dual = "${name} import";`, "a.cjs": `exports.dual = "${name} require";` },
  );

type Files = Readonly<Record<string, string>>;

let project: Project;
beforeAll(async () => {
  project = await makeProject();
});
afterAll(() => project[Symbol.asyncDispose]());

/** Writes an app into a new folder of the project. */
async function appWith(files: Files): Promise<string> {
  const folder = await realpath(await mkdtemp(join(project.folder, "app é ")));
  for (const [name, text] of Object.entries({ "app.mjs": APP, ...files })) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), text);
  }
  return folder;
}

async function run(cwd: string, flags: readonly string[] = [], env: Files = {}): Promise<unknown> {
  const options = { cwd, env: { ...process.env, ...env } };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [...flags, "app.mjs"], options);
  expect(withoutStallWarning(stderr)).toBe("");
  return JSON.parse(stdout);
}

describe("TypeScript in an app that runs under tsx", () => {
  it.each([
    ["module", {}, "import"],
    ["commonjs", CJS, "require"],
  ])("follows tsconfig.json in a project of type %s", async (_, manifest, condition) => {
    const head = `import "./first.js";
      import { order } from "ordered";
      import { RaftError } from "flotilla";
      import { dual } from "dual";
      import { Color, Decorated, inner, meta, stack } from "@lib/things";
      import data from "./data.json";
      import { plain } from "./plain.js";
      import { Fields as Included } from "./lib/fields";
      import { Fields as Excluded } from "./other/fields.ts";`;
    const fields = "export class Fields { declared?: number; }";
    const folder = await appWith({
      ...manifest,
      "tsconfig.json": `{ /* comment */ "extends": "./config/base", "exclude": ["other"], }`,
      "config/base.json": JSON.stringify({
        compilerOptions: {
          target: "es2020",
          strict: true,
          experimentalDecorators: true,
          paths: { "@lib/*": ["../lib/*"] },
        },
      }),
      "machine.ts": machineOf(
        `{ order, error: RaftError.name, dual, inner, color: Color[1], decorated: Decorated.key, meta, stack: stack(),
           data, plain, fields: [Object.keys(new Included()), Object.keys(new Excluded())] }`,
        head,
      ),
      "first.ts": `Object.assign(globalThis, { first: "first" as string });`,
      "plain.js": `export { first as plain } from "./lib";`,
      "data.json": `{ "a": [1] }`,
      "lib/index.ts": `export const first: string = "index";`,
      "lib/fields.ts": fields,
      "other/fields.ts": fields,
      "lib/things.ts": `export { dual as inner } from "dual";
        export enum Color { Red, Green }
        const mark = (target: any, key: string) => { target.key = key; };
        export class Decorated { @mark static method() {} }
        export const meta = [import.meta.url, typeof __dirname === "string" ? __dirname : import.meta.dirname];
        interface Removed {}
        export const stack = () => new Error("here").stack?.split("\\n")[1];`,
      ...packageOf("node_modules/ordered", {}, { "index.js": "exports.order = globalThis.first;" }),
      ...dualPackage("node_modules", "outer"),
      ...dualPackage("lib/node_modules", "inner"),
    });
    const things = join(folder, "lib/things.ts");
    const result = {
      order: "first",
      error: "RaftError",
      dual: `outer ${condition}`,
      inner: `inner ${condition}`,
      color: "Green",
      decorated: "method",
      data: { a: [1] },
      plain: "index",
      fields: [[], ["declared"]],
      meta: [pathToFileURL(things).href, dirname(things)],
      stack: expect.stringContaining(`(${things}:7:36)`),
    };
    expect(await run(folder, UNDER_TSX)).toEqual({ loader: true, result });
  });

  it.each<[string, Files]>([
    ["a pattern that ends in **", { "tsconfig.json": tsconfigOf({ include: ["**"] }) }],
    ["an alias named like a built-in module", { "tsconfig.json": tsconfigOf({}, { paths: { os: ["./own.ts"] } }) }],
  ])("means the same in a peer as in the app, with %s", async (_, files) => {
    const head = `import * as os from "os"; class Item { note?: string; count = 1; }`;
    const folder = await appWith({
      ...CJS,
      ...files,
      "own.ts": "export const MAX = 5;",
      "machine.ts": machineOf("[Object.keys(new Item()), 'MAX' in os]", head),
      "app.mjs": `import exported from "./machine.ts";
        const own = new (exported.default ?? exported)().apply();
        ${APP.replace("JSON.stringify((await", "JSON.stringify([own, (await").replace(".result)", ".result])")}`,
    });
    const [own, peer] = (await run(folder, UNDER_TSX)) as unknown[];
    expect(peer).toEqual(own);
  });

  it("is loaded when a module in JavaScript imports it", async () => {
    const folder = await appWith({
      "app.mjs": APP.replace("machine.ts", "entry.js"),
      "entry.js": `export { default } from "./machine.js";`,
      "machine.ts": machineOf("Kind[0]", "enum Kind { found }"),
    });
    expect(await run(folder, UNDER_TSX)).toEqual({ loader: true, result: "found" });
  });

  it("keeps its lines in a thread that also runs the app's preloads", async () => {
    const head = `interface Removed {}\n\nconst stack: unknown = polyfill() && new Error().stack?.split("\\n")[1];`;
    const folder = await appWith({
      "machine.ts": machineOf("stack", head),
      "preload.mjs": "globalThis.polyfill = () => true;",
    });
    const result = expect.stringContaining("machine.ts:3:38");
    // Without a cache, the esbuild that the preload of tsx has imported must compile the module.
    const flags = [...UNDER_TSX, "--import", "./preload.mjs"];
    expect(await run(folder, flags, { TSX_DISABLE_CACHE: "1" })).toEqual({ loader: true, result });
  });

  it("sees the fixed clock while it loads", async () => {
    const folder = await appWith({
      "machine.ts": machineOf("loadedAt", `import "flotilla"; const loadedAt: number = Date.now();`),
    });
    expect(await run(folder, UNDER_TSX)).toEqual({ loader: true, result: Date.UTC(2000, 0) });
  });

  it("can still be required by the app after a simulation has loaded a machine", async () => {
    const folder = await appWith({
      ...CJS,
      "machine.ts": machineOf("1"),
      "value.ts": `export const value: string = "found";`,
      "app.mjs": `import { createRequire } from "node:module";
        import { simulateCluster } from "flotilla/testing";
        const require = createRequire(import.meta.url);
        const handlers = () => Object.getOwnPropertyNames(require.extensions).map((name) => require.extensions[name]);
        const before = handlers();
        await (await simulateCluster({ seed: 1, machine: new URL("./machine.ts", import.meta.url) })).stop();
        const isKept = before.every((handler, at) => handler === handlers()[at]);
        console.log(JSON.stringify({ value: require("./value").value, isKept }));`,
    });
    expect(await run(folder, UNDER_TSX)).toEqual({ value: "found", isKept: true });
  });

  it("is watched by tsx watch", async () => {
    const folder = await appWith({
      "machine.ts": machineOf("value", `import { value } from "./value.js";`),
      "value.ts": `export const value = "old";`,
    });
    const tsx = createRequire(import.meta.url).resolve("tsx/cli");
    const watcher = spawn(process.execPath, [tsx, "watch", "--clear-screen=false", "app.mjs"], { cwd: folder });
    let output = "";
    watcher.stdout.on("data", (chunk) => {
      output += chunk;
    });
    try {
      await expect.poll(() => output).toContain(`{"loader":true,"result":"old"}`);
      await writeFile(join(folder, "value.ts"), `export const value = "new";`);
      await expect.poll(() => output).toContain(`{"loader":true,"result":"new"}`);
    } finally {
      watcher.kill();
      await once(watcher, "exit");
    }
  });
});

// test/package/nodes.ts runs this file with each version of Node.js.
describe("TypeScript in an app that does not run under tsx", () => {
  const VALUE = { "value.ts": `export const value: string = "found";` };
  const ENUM = `enum Kind { found } const value = Kind[0];`;
  const CASES: [string, string, Files][] = [
    ["types that Node.js could strip", `const value: string = "found";`, {}],
    ["an enum", ENUM, {}],
    ["./x.js for x.ts", `import { value } from "./value.js";`, VALUE],
    [
      "__dirname in a project of CommonJS",
      `const value = __dirname && "found";`,
      { "package.json": `{ "type": "commonjs" }` },
    ],
    ["the URL machine.js for machine.ts", ENUM, { "app.mjs": APP.replace("machine.ts", "machine.js") }],
  ];

  /** In CI, the two tests below take turns. */
  const casesOf = (turn: number) => CASES.filter((_, at) => isSoak() || at % 2 === turn);

  it.each(casesOf(0))("uses tsx for %s, without the app's preloads", async (_, head, files) => {
    const preload = `if (!process.getBuiltinModule("worker_threads").isMainThread) throw new Error("preloaded");`;
    const folder = await appWith({ "machine.ts": machineOf("value", head), "preload.mjs": preload, ...files });
    const flags = ["--no-warnings", "--import", "./preload.mjs"];
    expect(await run(folder, flags)).toEqual({ loader: true, result: "found" });
  });

  it.each(casesOf(1))("needs no tsx beside the module for %s", async (_, head, files) => {
    const outside = await mkdtemp(join(project.folder, "../outside"));
    const all = {
      "package.json": `{ "type": "module" }`,
      "machine.ts": machineOf("value", head),
      "app.mjs": APP,
      ...files,
    };
    for (const [name, text] of Object.entries(all)) await writeFile(join(outside, name), text);
    const app = all["app.mjs"].replace("import.meta.url", JSON.stringify(`${pathToFileURL(outside)}/`));
    expect(await run(await appWith({ "app.mjs": app }), ["--no-warnings"])).toEqual({ loader: true, result: "found" });
  });

  it("leaves a module in JavaScript to Node.js", async () => {
    expect(await run(await appWith(IN_JAVASCRIPT))).toEqual({ loader: false, result: 1 });
  });

  it.each([
    ["an enum", "./value.ts"],
    ["./x.js for x.ts", "./value.js"],
  ])("gives advice that works if a module in JavaScript imports %s", async (_, path) => {
    const machine = machineOf("value", `import { value } from "${path}";`).replace(": unknown", "");
    const files = { "value.ts": `${ENUM} export { value };` };
    const folder = await appWith({ ...files, ...IN_JAVASCRIPT, "machine.js": machine });
    const message = expect.stringMatching(/end its own name with \.ts too, or .* --import tsx$/);
    expect(await run(folder, ["--no-warnings"])).toEqual({ code: "ERR_MACHINE_MODULE", message });
    expect(await run(folder, UNDER_TSX)).toEqual({ loader: true, result: "found" });
    await rename(join(folder, "machine.js"), join(folder, "machine.ts"));
    expect(await run(folder)).toEqual({ loader: true, result: "found" });
  });

  it.each([
    ["module", {}],
    ["commonjs", CJS],
  ])("is compiled only once in a project of type %s, and sees the fixed clock", async (_, manifest) => {
    const folder = await appWith({
      ...manifest,
      "machine.ts": machineOf("[early, late]", `import { early } from "./early.js"; const late: number = Date.now();`),
      "early.ts": "export const early: number = Date.now();",
      "tmp/.keep": "",
    });
    const TMPDIR = join(folder, "tmp");
    const expected = { loader: true, result: [Date.UTC(2000, 0), Date.UTC(2000, 0)] };
    expect(await run(folder, [], { TMPDIR })).toEqual(expected);
    // Node.js rejects the arguments of esbuild, so a file that is not in the cache cannot be loaded.
    expect(await run(folder, [], { TMPDIR, ESBUILD_BINARY_PATH: process.execPath })).toEqual(expected);
  });

  it.each(["mts", "cts"])(
    "leaves the seeded random numbers of clock.run alone while it compiles a .%s file",
    async (extension) => {
      const app = `import { simulateCluster } from "flotilla/testing";
      const outer = await simulateCluster({ seed: 1 });
      const drawn = await outer.clock.run(async () => {
        const machine = new URL("./machine.${extension}", import.meta.url);
        await (await simulateCluster({ seed: 1, machine })).stop();
        return Math.random();
      });
      await outer.stop();
      console.log(drawn);`;
      const folder = await appWith({ "app.mjs": app, [`machine.${extension}`]: machineOf("1"), "tmp/.keep": "" });
      const TMPDIR = join(folder, "tmp");
      expect(await run(folder, [], { TMPDIR })).toBe(await run(folder, [], { TMPDIR }));
    },
  );

  it("is loaded if nothing can be written to the temporary folder", async () => {
    const app = APP.replace("peers: 1", `peers: 1, directory: "data"`);
    const folder = await appWith({ "app.mjs": app, "machine.ts": machineOf("1"), file: "" });
    expect(await run(folder, [], { TMPDIR: join(folder, "file") })).toEqual({ loader: true, result: 1 });
  });

  it("evaluates a module that fails only once", async () => {
    const head = `import { appendFileSync } from "node:fs"; appendFileSync("runs", "x"); await import("./none.js");`;
    const folder = await appWith({ "machine.ts": machineOf("1", head) });
    expect(await run(folder)).toMatchObject({ code: "ERR_MACHINE_MODULE" });
    expect(await readFile(join(folder, "runs"), "utf8")).toBe("x");
  });

  it.runIf(process.platform === "linux")("leaves no process of esbuild", async () => {
    const app = `import { readdirSync, readFileSync } from "node:fs";
      import { Supervisor } from "flotilla";
      const supervisor = await Supervisor.start({ peers: 1, machine: new URL("./machine.ts", import.meta.url) });
      await supervisor.stop();
      const statOf = (id) => { try { return readFileSync("/proc/" + id + "/stat", "utf8"); } catch { return ""; } };
      const isChild = (stat) => stat.split(" ")[1] === "(esbuild)" && stat.split(" ")[3] === String(process.pid);
      console.log(JSON.stringify(readdirSync("/proc").map(statOf).filter(isChild)));`;
    expect(await run(await appWith({ "machine.ts": machineOf("1"), "app.mjs": app }))).toEqual([]);
  });

  it("lets a package require more of it", async () => {
    const folder = await appWith({
      "machine.ts": machineOf(`load(process.cwd() + "/rule.ts").twice(2)`, `import { load } from "lazy";`),
      "rule.ts": "export const twice = (n: number): number => 2 * n;",
      ...packageOf("node_modules/lazy", {}, { "index.js": "exports.load = (file) => require(file);" }),
    });
    expect(await run(folder)).toEqual({ loader: true, result: 4 });
  });

  it("runs objects and simulations, and leaves the app's imports as they were", async () => {
    const folder = await appWith({
      ...VALUE,
      "money.js": "export class Money { cents = 1; }",
      "classes.ts": `import { Money } from "./money.js"; ${ENUM}
        class Till { static classes = { Money }; take(money: Money) { return money instanceof Money && value; } }
        export default { Till };`,
      "machine.ts": `${machineOf("value", ENUM)}
        export const simulation = { command: () => 1, invariant() {} };`,
      "app.mjs": `
        import { createRequire } from "node:module";
        import { open } from "flotilla";
        import { simulate } from "flotilla/testing";
        import { Money } from "./money.js";
        const url = (name) => new URL(name, import.meta.url);
        const app = await open(url("./classes.ts"), { directory: "data", peers: 1, durability: "process" });
        const taken = await app.Till.get("a").take(new Money());
        await app.stop();
        for (const threads of [0, 1]) await simulate({ machine: url("./machine.ts"), seeds: [1, 1], forMs: 100, threads });
        const resolvers = [() => import("./value.js"), async () => createRequire(import.meta.url)("./value")];
        const codes = await Promise.all(resolvers.map((resolve) => resolve().catch(({ code }) => code)));
        console.log(JSON.stringify([taken, ...codes, process.sourceMapsEnabled]));`,
    });
    expect(await run(folder)).toEqual(["found", "ERR_MODULE_NOT_FOUND", "MODULE_NOT_FOUND", false]);
  });

  it("keeps a handler for require that the machine's module has installed", async () => {
    const folder = await appWith({
      ...VALUE,
      "hook.cjs": `require.extensions[".ts"] = (module) => { module.exports = "hooked"; };`,
      "machine.ts": machineOf("1", `import "./hook.cjs";`),
      "app.mjs": `import { createRequire } from "node:module";
        import { simulateCluster } from "flotilla/testing";
        await (await simulateCluster({ seed: 1, machine: new URL("./machine.ts", import.meta.url) })).stop();
        console.log(JSON.stringify(createRequire(import.meta.url)("./value")));`,
    });
    expect(await run(folder)).toBe("hooked");
  });

  it("gets the app's preloads if it needs them", async () => {
    const folder = await appWith({
      "machine.ts": machineOf("value", "enum Unused {} const value: string = polyfill();"),
      "preload.mjs": `globalThis.polyfill = () => "found";`,
    });
    expect(await run(folder, ["--import", "./preload.mjs"])).toEqual({ loader: true, result: "found" });
  });

  it("appears in coverage with its source", async () => {
    const folder = await appWith({ "machine.ts": machineOf("1") });
    await run(folder, [], { NODE_V8_COVERAGE: "coverage" });
    const reports = await readdir(join(folder, "coverage"));
    const texts = await Promise.all(reports.map((name) => readFile(join(folder, "coverage", name), "utf8")));
    const { href } = pathToFileURL(join(folder, "machine.ts"));
    const report = texts.map((text) => JSON.parse(text)).find((each) => each["source-map-cache"]?.[href]);
    expect(report["source-map-cache"][href].data.sourcesContent).toEqual([machineOf("1")]);
    expect(report.result.find(({ url }: { url: string }) => url === href).functions).toContainEqual(
      expect.objectContaining({ functionName: "apply", ranges: [expect.objectContaining({ count: 1 })] }),
    );
  });

  it.each([
    ["a syntax error", "const = 1;", /Transform failed with 1 error:\n.*machine\.ts:1:6: ERROR: Expected identifier/],
    ["a missing export", `import { x } from "node:fs"; x();`, /does not provide an export named 'x'/],
    ["a missing file", `import "./none.js";`, /Cannot find module '.*none\.js'/],
    ["an error of its own", `throw new Error("no licence");`, /no licence$/],
  ])("reports %s", async (_, head, cause) => {
    const { code, message } = (await run(await appWith({ "machine.ts": machineOf("1", head) }))) as Files;
    expect(code).toBe("ERR_MACHINE_MODULE");
    expect(message).toMatch(/^the state machine's module cannot be loaded: file:\S*machine\.ts: /);
    expect(message).toMatch(cause);
  });
});

it("a passing simulation of a machine in TypeScript prints nothing on stderr", async () => {
  const cwd = await appWith({
    "machine.ts": machineOf("1", "export const simulation = { command: () => 1, invariant() {} };"),
  });
  const cli = join(project.folder, "node_modules/flotilla/dist/cli/main.js");
  const args = [cli, "simulate", "--machine", "machine.ts", "--threads", "1", "--seeds", "1..1", "--for", "1s"];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd });
  expect(stdout).toContain("all holds");
  expect(withoutStallWarning(stderr)).toBe("");
});
