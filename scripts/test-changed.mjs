// Runs the tests that the changes since a commit can affect, uncommitted and untracked files included.
//
//     npm run test:changed -- [commit] [--list] [options of vitest]
import { spawnSync } from "node:child_process";
import { affectedTests } from "../test/built/affected.ts";
import { COMMON, LAYERS } from "./layers.mjs";

function git(...args) {
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
  if (status !== 0) process.exit(status ?? 1);
  return stdout.split("\0").filter((path) => path !== "");
}

const options = process.argv.slice(2);
const commit = options[0]?.startsWith("-") === false ? options.shift() : "HEAD";
const changed = [
  ...git("diff", "--name-only", "--no-renames", "-z", commit, "--"),
  ...git("ls-files", "--others", "--exclude-standard", "-z"),
];
const tests = affectedTests(process.cwd(), changed, { layers: LAYERS, common: COMMON });

if (tests.length === 0) console.log(`No test is affected by the changes since ${commit}.`);
else if (options.includes("--list")) console.log(tests.join("\n"));
else {
  const vitest = ["node_modules/vitest/vitest.mjs", "run", "--passWithNoTests", ...tests, ...options];
  process.exitCode = spawnSync(process.execPath, vitest, { stdio: "inherit" }).status ?? 1;
}
