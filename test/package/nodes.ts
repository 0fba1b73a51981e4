import { execFile } from "node:child_process";
import { cp, mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs, promisify } from "node:util";
import { APP_KINDS, checkLauncher, LAUNCHERS } from "./launchers.ts";

/*
 * Packs the package, installs it as a user would, and runs the README's programs under the given versions of Node, which
 * npm installs. Each also runs all launchers, including those that need a package, and the tests of flags and of loading
 * TypeScript. It needs a registry, so it is not part of the test suite. Exits with code 1 if any step fails.
 *
 *     node test/package/nodes.ts [--node 26,26.15]
 */
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const { values: args } = parseArgs({ options: { node: { type: "string", default: "26" } } });
const run = promisify(execFile);

const temporary = await mkdtemp(join(tmpdir(), "flotilla-nodes-"));
try {
  await run("npm", ["run", "build"], { cwd: ROOT });
  await run("npm", ["pack", "--ignore-scripts", "--pack-destination", temporary], { cwd: ROOT });
  const tarball = (await readdir(temporary)).find((name) => name.endsWith(".tgz")) ?? "";
  for (const version of args.node.split(",")) await check(version, join(temporary, tarball));
} finally {
  await rm(temporary, { recursive: true, force: true });
}

async function check(version: string, tarball: string): Promise<void> {
  const project = join(temporary, `node-${version}`);
  await mkdir(project);
  await writeFile(join(project, "package.json"), JSON.stringify({ type: "module" }));
  // The package "node" would fetch this one in an install script, which npm may not allow.
  const binary = `node-${process.platform}-${process.arch}`;
  const packages = [tarball, `${binary}@${version}`];
  const install = (names: string[]) => run("npm", ["install", "--no-audit", "--no-fund", ...names], { cwd: project });
  await install(packages);
  for (const [example, name] of [
    ["quickstart.js", "quickstart.js"],
    ["leader-lost.ts", "leader-lost.js"],
    ["counter.ts", "counter.ts"],
    ["counter-machine.ts", "counter-machine.ts"],
  ] as const) {
    await cp(join(ROOT, "examples", example), join(project, name));
  }
  const node = join(project, "node_modules", binary, "bin/node");
  const programs = [
    ["--version"],
    ["quickstart.js"],
    ["leader-lost.js"],
    ["counter.ts"],
    ["--import", "tsx", "counter.ts"],
    ["node_modules/flotilla/dist/cli/main.js", "demo", "--help"],
    ["node_modules/flotilla/dist/cli/main.js", "inspect", "data"],
    ["node_modules/flotilla/dist/cli/main.js", "lab", "InitialElection3A"],
  ];
  for (const program of programs) {
    const { stdout } = await run(node, program, { cwd: project });
    console.log(`Node ${version}: ${program.join(" ")}: ${stdout.trim().split("\n").at(-1)}`);
  }
  await install([...new Set(LAUNCHERS.flatMap(({ needs }) => needs ?? []))]);
  for (const launcher of LAUNCHERS) {
    for (const kind of APP_KINDS) await checkLauncher(node, project, launcher, kind);
    console.log(`Node ${version}: both apps run under ${launcher.name}`);
  }
  const tests = ["flags", "typescript"].map((name) => `test/package/${name}.slow.test.ts`);
  await run(node, ["node_modules/vitest/vitest.mjs", "run", ...tests], { cwd: ROOT });
  console.log(`Node ${version}: the tests of flags and of loading TypeScript pass`);
}
