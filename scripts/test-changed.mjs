// Runs the tests that are nearest to the changes since a commit, uncommitted and untracked files included.
//
//     npm run test:changed -- [commit] [--wide] [--list] [options of vitest]
import { spawnSync } from "node:child_process";
import { nearTests, wideTests } from "../test/built/affected.ts";
import { CORE } from "../test/built/core.ts";
import { COMMON, LAYERS } from "./layers.mjs";

function git(...args) {
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
  if (status !== 0) process.exit(status ?? 1);
  return stdout.split("\0").filter((path) => path !== "");
}

const isWide = process.argv.includes("--wide");
const options = process.argv.slice(2).filter((arg) => arg !== "--wide");
const commit = options[0]?.startsWith("-") === false ? options.shift() : "HEAD";
const changed = [
  ...git("diff", "--name-only", "--no-renames", "-z", commit, "--"),
  ...git("ls-files", "--others", "--exclude-standard", "-z"),
];
const tests = isWide
  ? wideTests(process.cwd(), changed, { layers: LAYERS, common: COMMON })
  : nearTests(process.cwd(), changed, CORE);

if (tests.length === 0) console.log(`No test is affected by the changes since ${commit}.`);
else if (options.includes("--list")) console.log(tests.join("\n"));
else {
  const vitest = ["node_modules/vitest/vitest.mjs", "run", "--passWithNoTests", ...tests, ...options];
  process.exitCode = spawnSync(process.execPath, vitest, { stdio: "inherit" }).status ?? 1;
}
