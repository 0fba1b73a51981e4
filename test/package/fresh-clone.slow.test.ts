import { execFile, execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ROOT } from "../../scripts/builds/inputs.mjs";
import { isSoak } from "../built/seed.ts";

// Runs each kind of command that the README and the manual give for a clone, in one that has never been built.

let temporary: string;
let clone: string;

beforeAll(() => {
  temporary = realpathSync(mkdtempSync(join(tmpdir(), "flotilla-fresh-clone-")));
  clone = join(temporary, "my clone");
  const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  const files = execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).split("\0").filter(Boolean);
  for (const file of files) if (existsSync(join(ROOT, file))) cpSync(join(ROOT, file), join(clone, file));
  // This stands for `npm ci`, which needs the network.
  symlinkSync(join(ROOT, "node_modules"), join(clone, "node_modules"));
});

afterAll(() => rmSync(temporary, { recursive: true, force: true }));

/** Runs a command line as in a new terminal, with npm's cache in the temporary folder. @returns its output. */
async function shell(command: string): Promise<string> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(npm_|VITEST|FLOTILLA_|INIT_CWD)/.test(name));
  const npm = { npm_config_cache: join(temporary, "cache"), npm_config_offline: "true" };
  const env = { ...Object.fromEntries(inherited), ...npm };
  return (await promisify(execFile)("sh", ["-c", command], { cwd: clone, env })).stdout;
}

/** Further commands of the kinds that CI runs. */
const SIMILAR: [string, RegExp][] = [
  ["npx flotilla lab --help", /flotilla lab/],
  ["npx flotilla bench start --quick --runs 1 --peers 1", /first commit ms/],
  ["npx flotilla simulate --seeds 1 --for 1s", /all holds/],
  ["node examples/inventory.ts", /\S/],
];

describe("in a fresh clone", { timeout: 600_000 }, () => {
  test.each([
    ["npm start -- --seconds 1 --clients 1", /PASSED/],
    ["npm test -- test/raft/quorum.test.ts", /passed/],
    ["npx tsx examples/quickstart.ts", /lines in ada's cart: 1/],
  ])("%s works without `dist`", async (command, output) => {
    expect(await shell(command)).toMatch(output);
    expect(existsSync(join(clone, "dist"))).toBe(false);
  });

  // The first of these builds.
  test.each<[string, RegExp]>([
    ["npm run bench -- start --runs 1 --peers 1", /first commit ms/],
    ["node bench/start.ts --runs 1 --peers 1", /first commit ms/],
    ["npx flotilla lab BasicAgree3B", /1\/1/],
    ["npx flotilla lab --init raft.ts", /raft\.ts/],
    ["npx flotilla inspect ./data", /p1/],
    ["node --test examples/tutorial/order.test.ts", /fail 0/],
    ["node examples/quickstart.js", /lines in ada's cart: 2/],
    ...(isSoak() ? SIMILAR : []),
  ])("%s works", async (command, output) => {
    expect(await shell(command)).toMatch(output);
  });
});
