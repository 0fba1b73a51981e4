import { execFile } from "node:child_process";
import { cp, mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { s3Env } from "../cluster/archive/fixtures/minio.ts";
import { withoutStallWarning } from "../fixtures/stall-warning.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const LONG_MS = 120_000;
const run = promisify(execFile);

/** A project with the package as it would be published. All other packages are links to those of this repository. */
let project: string;
let temporary: string;

beforeAll(async () => {
  temporary = await mkdtemp(join(tmpdir(), "flotilla-package-test-"));
  project = join(temporary, "project");
  const staged = join(temporary, "staged");
  await mkdir(staged);
  for (const file of [
    "package.json",
    "README.md",
    "CHANGELOG.md",
    "SECURITY.md",
    "LICENSE",
    "docs",
    "bench",
    "examples",
    "scripts",
  ])
    await cp(join(ROOT, file), join(staged, file), { recursive: true });
  await run(process.execPath, ["scripts/build.mjs", staged], { cwd: ROOT });
  await run("npm", ["pack", "--ignore-scripts", "--offline", "--pack-destination", temporary], { cwd: staged });
  const tarball = (await readdir(temporary)).find((name) => name.endsWith(".tgz")) ?? "";

  const modules = join(project, "node_modules");
  await mkdir(join(modules, "flotilla"), { recursive: true });
  await run("tar", ["-xzf", join(temporary, tarball), "-C", join(modules, "flotilla"), "--strip-components=1"]);
  const { dependencies } = JSON.parse(await readFile(join(ROOT, "package.json"), "utf8"));
  for (const name of [...Object.keys(dependencies), "@types"]) {
    await mkdir(dirname(join(modules, name)), { recursive: true });
    await symlink(join(ROOT, "node_modules", name), join(modules, name));
  }
  await writeFile(join(project, "package.json"), JSON.stringify({ type: "module" }));
}, LONG_MS);

afterAll(async () => {
  await rm(temporary, { recursive: true, force: true });
});

/** Runs a program in the project. @returns what it printed. */
async function node(...args: string[]): Promise<string> {
  const { stdout, stderr } = await run(process.execPath, args, { cwd: project });
  expect(withoutStallWarning(stderr)).toBe("");
  return stdout;
}

/** Type-checks files of the project strictly, declarations included. @returns what the compiler printed. */
async function compile(files: readonly string[], ...flags: string[]): Promise<string> {
  const compilerOptions = {
    target: "es2022",
    lib: ["es2023", "esnext.disposable"],
    module: "nodenext",
    strict: true,
    exactOptionalPropertyTypes: true,
    noEmit: true,
    allowImportingTsExtensions: true,
    skipLibCheck: false,
    types: ["node"],
  };
  await writeFile(join(project, "strict.json"), JSON.stringify({ compilerOptions, files }));
  const compiling = run(join(ROOT, "node_modules/.bin/tsc"), ["-p", "strict.json", ...flags], { cwd: project });
  return (await compiling.catch((error) => error)).stdout;
}

/** The content of each file of the installed package, by its path in the package. */
async function packedFiles(): Promise<Map<string, Buffer>> {
  const packed = join(project, "node_modules/flotilla");
  const files = new Map<string, Buffer>();
  for (const name of await readdir(packed, { recursive: true })) {
    if ((await stat(join(packed, name))).isFile()) files.set(name, await readFile(join(packed, name)));
  }
  return files;
}

/** The paths in a page's relative links and images, inline or by reference, without their anchors. */
function linkedPaths(markdown: string): string[] {
  const prose = markdown.replace(/^```.*?^```$/gms, "").replace(/`[^`\n]*`/g, "");
  const targets = Array.from(
    prose.matchAll(/(?:\]\(|^\[[^\]\n]+\]: +|\b(?:href|src)=")([^\s)"#]+)/gm),
    ([, path = ""]) => path,
  );
  return targets.filter((target) => !URL.canParse(target)).map(decodeURIComponent);
}

describe("the package", { timeout: LONG_MS }, () => {
  test("has only the files that it needs, without sources and tests", async () => {
    const packed = join(project, "node_modules/flotilla");
    expect((await readdir(packed)).sort()).toEqual([
      "CHANGELOG.md",
      "LICENSE",
      "README.md",
      "SECURITY.md",
      "bench",
      "dist",
      "docs",
      "examples",
      "package.json",
      "scripts",
    ]);
    expect(await readdir(join(packed, "scripts"))).toEqual(["flotilla.mjs"]);
    const files = await readdir(join(packed, "dist"), { recursive: true });
    expect(files.filter((file) => /\.\w+$/.test(file) && !/\.(js|d\.ts)$/.test(file))).toEqual([
      "tools/page/diagram.html",
      "tools/page/page.html",
    ]);
    expect(files.filter((file) => file.endsWith(".bundled.js"))).not.toEqual([]);
    expect(await readdir(join(packed, "bench"))).toEqual(["README.md", "rivals"]);
    expect(await readdir(join(packed, "docs"))).toEqual(await readdir(join(ROOT, "docs")));
    expect(await readdir(join(packed, "examples"))).toEqual(await readdir(join(ROOT, "examples")));
  });

  test("imports only packages that it depends on, and none that it should have inlined", async () => {
    const { dependencies, peerDependencies } = JSON.parse(await readFile(join(ROOT, "package.json"), "utf8"));
    const statement = /^(?:import|export|\}) (?:.*\bfrom )?"((?:@[\w-]+\/)?\w[\w-]*)(?:\/[^"]*)?";$/gm;
    const code = [...(await packedFiles())].filter(([name]) => /^dist.*\.[jt]s$/.test(name));
    const imported = code.flatMap(([, text]) => Array.from(String(text).matchAll(statement), ([, name]) => name));
    const known = [...Object.keys(dependencies), ...Object.keys(peerDependencies), "flotilla"];
    expect(imported).toContain("valibot");
    expect(imported.filter((name) => !known.includes(name as string))).toEqual([]);
  });

  test("has every file and folder that its pages link to", async () => {
    const files = await packedFiles();
    const names = [...files.keys()];
    const links = names
      .filter((name) => name.endsWith(".md"))
      .flatMap((page) =>
        linkedPaths(String(files.get(page))).map((path) => ({ page, target: join(dirname(page), path) })),
      );
    const isPacked = (path: string) => files.has(path) || names.some((name) => name.startsWith(join(path, sep)));
    expect(links).toContainEqual({ page: "README.md", target: join("docs/internals/architecture.md") });
    expect(links.filter(({ target }) => !isPacked(target))).toEqual([]);
  });

  test("says how to install the client for S3, if an archive needs it", async () => {
    const program = `
      import { restore } from "flotilla";
      await restore("s3://bucket/shop", "from-s3").catch((error) => console.log(error.code, error.message));`;
    const env = { ...process.env, ...s3Env(1), NODE_PATH: "" };
    const { stdout } = await run(process.execPath, ["--input-type=module", "-e", program], { cwd: project, env });
    expect(stdout).toMatch(/^ERR_ARCHIVE_FAILED .*npm install @aws-sdk\/client-s3\n$/);
  });

  test("is smaller than 7.75 MB, and refers to no source maps", async () => {
    const files = await packedFiles();
    expect([...files.values()].reduce((bytes, content) => bytes + content.length, 0)).toBeLessThan(7_750_000);
    expect([...files].filter(([, content]) => content.includes("sourceMappingURL=")).map(([name]) => name)).toEqual([]);
  });

  test("has every module that its code imports or locates, but not every module's path", async () => {
    const files = await packedFiles();
    const code = [...files].filter(([name]) => /^dist.*\.js$/.test(name));
    const named = code.flatMap(([name, content]) => {
      const matches = (pattern: RegExp) => [...String(content).matchAll(pattern)].map(([, path = ""]) => path);
      return [
        ...matches(/^(?:import|export) .*"(\.\.?\/.*\.js)";$/gm).map((path) => join(dirname(name), path)),
        ...matches(/\bownModule\("(.*?)"\)/g).map((path) => join("dist", `${path}.js`)),
      ];
    });
    expect(named).toContain(join("dist/services/etcd/machine.js"));
    expect(named.filter((path) => !files.has(path))).toEqual([]);
    expect(files.has(join("dist/actors/app/holds.js"))).toBe(false);
  });

  test("has doc comments in its declarations, and only hints for bundlers in its JavaScript", async () => {
    const files = await packedFiles();
    expect(String(files.get("dist/services/object/open.d.ts"))).toContain("@throws");
    const code = [...files].flatMap(([name, content]) => (/^dist.*\.js$/.test(name) ? String(content) : [])).join("");
    expect(code.match(/^\s*\/\*\*.*/gm)).toBeNull();
    expect(code).toMatch(/\/\* @vite-ignore \*\/\s+href/);
  });

  test("has exactly the declarations that its entry points reach, and a strict project accepts them", async () => {
    const { exports } = JSON.parse(await readFile(join(ROOT, "package.json"), "utf8"));
    const names = Object.keys(exports).filter((name) => name !== "./package.json");
    const lines = names.map((name, at) => `export * as m${at} from "${name.replace(".", "flotilla")}";`);
    await writeFile(join(project, "entry-points.ts"), lines.join("\n"));
    const output = await compile(["entry-points.ts"], "--listFiles");
    expect(output).not.toContain("error TS");
    const reached = [...output.matchAll(/node_modules\/flotilla\/(dist\/.*)/g)].map(([, name]) => name);
    const shipped = [...(await packedFiles()).keys()].filter((name) => name.endsWith(".d.ts"));
    expect(shipped.sort()).toEqual(reached.sort());
  });

  test("runs its examples where they are installed", async () => {
    const examples = "node_modules/flotilla/examples";
    // Node.js strips no types below node_modules.
    expect(await node("--import", "tsx", `${examples}/counter.ts`)).toContain("the total is 6\n");
    expect(await node("--import", "tsx", `${examples}/leader-lost.ts`)).toBe("true 3\n");
  });

  test("can be imported by every name that it exports", async () => {
    const { exports } = JSON.parse(await readFile(join(ROOT, "package.json"), "utf8"));
    const names = Object.keys(exports).filter((name) => name !== "./package.json");
    expect(names).toEqual([
      ".",
      "./raft",
      "./storage",
      "./kv",
      "./etcd",
      "./hosts",
      "./page",
      "./testing",
      "./bench",
      "./dashboard",
    ]);
    const imports = names.map(
      (name) => `import * as m${names.indexOf(name)} from ${JSON.stringify(name.replace(".", "flotilla"))};`,
    );
    const prints = names.map((_, at) => `console.log(Object.keys(m${at}).join(" "));`);
    await writeFile(join(project, "imports.js"), [...imports, ...prints].join("\n"));
    const [main, raft, storage, kv, etcd, hosts, page, testing, bench, dashboard] = (await node("imports.js"))
      .trim()
      .split("\n");
    expect(bench).toBe("benchmark closedLoop openLoop");
    expect(main?.split(" ")).toEqual([
      "DecodeError",
      "KeyValueMap",
      "Peer",
      "PermanentError",
      "RaftError",
      "RetryLater",
      "Session",
      "SharedCluster",
      "Supervisor",
      "backup",
      "cancelTask",
      "deleteObject",
      "dueTime",
      "durableKeyValueMap",
      "emit",
      "enqueue",
      "eraseObject",
      "find",
      "idOf",
      "invertChanges",
      "objectOf",
      "open",
      "replicate",
      "restore",
      "schedule",
      "toPrometheus",
      "unschedule",
    ]);
    expect(raft).toContain("Raft");
    expect(storage).toContain("LmdbStore");
    expect(kv).toBe("KvClient");
    expect(testing).toContain("spawnCluster");
    expect(etcd).toContain("startEtcd");
    expect(page).toBe("openPage");
    expect(dashboard).toBe("dashboard");
    expect(hosts).toContain("Host");
  });

  test("reports a command's steps to the peer from a state machine in another bundle", async () => {
    const program = `
      import Machine from "./node_modules/flotilla/dist/services/etcd/machine.js";
      import { watchSteps } from "./node_modules/flotilla/dist/machine/clock/command-clock.js";
      watchSteps(() => console.log("step"));
      const put = ["Put", Uint8Array.of(10, 1, 107), null];
      new Machine().apply([put, put], {}, { get() {}, put() {}, entries: () => [] });`;
    await writeFile(join(project, "steps.js"), program);
    expect(await node("steps.js")).toBe("step\nstep\n");
  });

  test("can run benchmarks, which start threads and processes", async () => {
    const program = "node_modules/flotilla/dist/cli/main.js";
    const size = ["--peers", "1", "--outstanding", "1", "--seconds", "0.05", "--warm-up", "0.05", "--runs", "1"];
    const { stdout } = await run(process.execPath, [program, "bench", "limit", "start", ...size], { cwd: project });
    expect(stdout).toMatch(/bare pipeline +bare pipeline, journal +flotilla\n +commits\/s( +[\d,.]+){3}\n/);
    expect(stdout).toMatch(/first commit ms.*\nflotilla +built +new .*\nflotilla +built +used /);
    expect(stdout).not.toContain("not run");
  });

  test.each([
    ["JavaScript", "js", []],
    ["TypeScript", "ts", ["--import", "tsx"]],
  ])("runs the README's first example as it is in %s, and again", async (_, kind, flags) => {
    await cp(join(ROOT, "examples", `quickstart.${kind}`), join(project, `quickstart.${kind}`));
    expect(await node(...flags, `quickstart.${kind}`)).toBe("lines in ada's cart: 1\n");
    expect(await node(...flags, `quickstart.${kind}`)).toBe("lines in ada's cart: 2\n");
    await rm(join(project, "data"), { recursive: true });
  });

  test("runs a state machine in plain JavaScript", async () => {
    await writeFile(
      join(project, "words.js"),
      `export default class Words {
        #words;
        constructor({ first }) { this.#words = [first]; }
        apply({ word }, { index, term }) { this.#words.push(word); return { index, term }; }
        query() { return this.#words.join(" "); }
        snapshot() { return new TextEncoder().encode(JSON.stringify(this.#words)); }
        restore(chunks) { this.#words = JSON.parse(new TextDecoder().decode(Buffer.concat([...chunks]))); }
      }`,
    );
    await writeFile(
      join(project, "words-app.js"),
      `import { Supervisor } from "flotilla";
      const machine = { module: new URL("./words.js", import.meta.url), options: { first: "so" } };
      const supervisor = await Supervisor.start({ peers: 3, machine });
      try {
        const { index, term, result } = await supervisor.propose({ word: "said" });
        console.log(result.index === index && result.term === term);
        console.log(await supervisor.query(null));
      } finally {
        await supervisor.stop();
      }`,
    );
    expect(await node("words-app.js")).toBe("true\nso said\n");
  });

  test("runs a state machine in TypeScript when the app runs under tsx", async () => {
    for (const name of ["counter.ts", "counter-machine.ts"])
      await cp(join(ROOT, "examples", name), join(project, name));
    expect(await node("--import", "tsx", "counter.ts")).toBe(
      "added 1, which makes 1\nadded 2, which makes 3\nadded 3, which makes 6\nthe total is 6\n",
    );
  });

  test("runs the README's example of a test", async () => {
    await writeFile(join(project, "leader-lost.js"), await readFile(join(ROOT, "examples/leader-lost.ts"), "utf8"));
    expect(await node("leader-lost.js")).toBe("true 3\n");
  });

  test("checks a history in threads", async () => {
    await writeFile(
      join(project, "check.js"),
      `import { checkLinearizable, registerModel } from "flotilla/testing";
      const write = { client: 1, input: { op: "write", value: 1 }, call: 0, return: 1, outcome: "ok" };
      const read = (output) => ({ client: 1, input: { op: "read" }, output, call: 2, return: 3, outcome: "ok" });
      for (const output of [1, 2]) {
        console.log((await checkLinearizable([write, read(output)], registerModel, { threads: 1 })).verdict);
      }`,
    );
    expect(await node("check.js")).toBe("ok\nillegal\n");
  });

  test("ships types that a strict project can use, and types the calls and the options by a machine's class", async () => {
    await cp(join(ROOT, "test/package/types"), join(project, "types"), { recursive: true });
    const byClass = (await readdir(join(project, "types"))).map((name) => join("types", name));
    for (const name of ["counter.ts", "counter-machine.ts"])
      await cp(join(ROOT, "examples", name), join(project, name));
    await writeFile(
      join(project, "types.ts"),
      `import { type ClusterEvent, type KeyValueCommand, RaftError, type Supervisor } from "flotilla";
      import { Raft } from "flotilla/raft";
      import { LmdbStore } from "flotilla/storage";
      import { spawnCluster } from "flotilla/testing";
      export const known: readonly unknown[] = [Raft, LmdbStore, spawnCluster];
      export async function use(supervisor: Supervisor, event: ClusterEvent): Promise<string> {
        const command: KeyValueCommand = { op: "put", key: "k", value: 1 };
        const { result } = await supervisor.propose<boolean>(command);
        // @ts-expect-error: results have the type that was asked for
        const text: string = result;
        return event.type === "crash" && event.error instanceof RaftError ? event.error.code : text;
      }`,
    );
    expect(await compile(["counter.ts", "counter-machine.ts", "types.ts", ...byClass])).toBe("");
  });

  test("has a command that runs, including on the directory of an earlier run", async () => {
    const { bin, version } = JSON.parse(await readFile(join(project, "node_modules/flotilla/package.json"), "utf8"));
    const main = join(project, "node_modules/flotilla", bin.flotilla);
    expect(await readFile(main, "utf8")).toMatch(/^#!\/usr\/bin\/env node\n/);
    expect(await node(main, "--version")).toBe(`${version}\n`);
    const directory = join(temporary, "demo");
    const demo = [main, "demo", "--seconds", "1", "--clients", "1", "--directory", directory];
    for (let runs = 0; runs < 2; runs++) expect(await node(...demo)).toMatch(/PASSED\n$/);
  });
});
