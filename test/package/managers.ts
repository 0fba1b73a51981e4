import assert from "node:assert/strict";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { check, fileOf, MANUAL, pack, QUICKSTART, ROOT, run, temporaryFolder, writeProject } from "./recipes.ts";

/*
 * Checks the manual's recipes for package managers and Bun; see recipes.ts. Each installs a tarball or the latest commit,
 * and runs the README's example. Of those that refuse packages from git until a project's owners allow them, only the
 * message is checked.
 *
 *     node test/package/managers.ts [--tarball <file>]
 */
const { values: args } = parseArgs({ options: { tarball: { type: "string" } } });

const TOOLS = {
  npm: ["npm@latest", "npm"],
  "npm 11": ["npm@11", "npm"],
  pnpm: ["pnpm@latest", "pnpm"],
  "Yarn 1": ["yarn@1", "yarn"],
  "Yarn 4": ["@yarnpkg/cli-dist@latest", "yarn"],
  Bun: ["bun@latest", "bun"],
} as const;
type Tool = keyof typeof TOOLS;

// Yarn 4 does not read npm's configuration.
const registry = (await run("npm", ["config", "get", "registry"])).stdout.trim();
const env = { ...process.env, YARN_ENABLE_TELEMETRY: "0" };

function use(tool: Tool, cwd: string, ...words: string[]) {
  const [name, program] = TOOLS[tool];
  const own = tool === "Yarn 4" ? { YARN_NPM_REGISTRY_SERVER: registry } : {};
  return run("npx", ["--yes", "--package", name, "--", program, ...words], { cwd, env: { ...env, ...own } });
}

await using temporary = await temporaryFolder();
const tarball = args.tarball ?? (await pack(temporary.path));
const clone = join(temporary.path, "flotilla.git");
await run("git", ["clone", "--quiet", "--bare", ROOT, clone]);
const git = `git+file://${clone}`;

let projects = 0;
const project = (files = {}) =>
  writeProject(join(temporary.path, `app-${projects++}`), { "quickstart.js": QUICKSTART, ...files });

async function checkExample(cwd: string): Promise<void> {
  assert.match((await run(process.execPath, ["quickstart.js"], { cwd })).stdout, /cart: 1/);
}

async function checkFailure(installing: Promise<unknown>, message: string): Promise<void> {
  assert(MANUAL.includes(message), `the manual does not mention ${message}`);
  await assert.rejects(installing, ({ stdout, stderr }: { stdout: string; stderr: string }) => {
    return `${stdout}${stderr}`.includes(message);
  });
}

for (const [tool, source, files] of [
  ["npm", tarball, {}],
  ["pnpm", tarball, fileOf("pnpm-workspace.yaml")],
  ["Yarn 1", `file:${tarball}`, {}],
  ["Yarn 4", `flotilla@file:${tarball}`, fileOf(".yarnrc.yml")],
  ["npm 11", git, {}],
  ["Yarn 1", git, {}],
] as const) {
  await check(`${tool}, from ${source === git ? "git" : "a tarball"}`, async () => {
    const cwd = await project(files);
    await use(tool, cwd, "add", source);
    await checkExample(cwd);
  });
}

await check("pnpm, despite ERR_PNPM_IGNORED_BUILDS", async () => {
  const cwd = await project();
  await checkFailure(use("pnpm", cwd, "add", tarball), "ERR_PNPM_IGNORED_BUILDS");
  await checkExample(cwd);
});

for (const [tool, source, message] of [
  ["npm", git, "EALLOWGIT"],
  ["pnpm", git, "ERR_PNPM_GIT_DEP_PREPARE_NOT_ALLOWED"],
  ["Yarn 4", `flotilla@${git}`, "Invalid URL"],
] as const) {
  await check(`${tool} refuses git`, async () => checkFailure(use(tool, await project(), "add", source), message));
}

await check("Bun", async () => {
  const cwd = await project();
  await use("Bun", cwd, "add", tarball);
  assert.match((await use("Bun", cwd, "quickstart.js")).stdout, /cart: 1/);
});
