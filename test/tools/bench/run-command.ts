import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { BenchDocument } from "../../../src/tools/bench/harness/document.ts";
import { command } from "../../built/command.ts";

const BRIEFLY = "--quick --seconds 0.1 --warm-up 0 --peers 1 --outstanding 4 --fill 10 --durability process".split(" ");

/** Runs `flotilla bench` in a new folder. @param commands the text of the module for `--commands`. */
export function bench(args: readonly string[], commands?: string, sizes = BRIEFLY) {
  const cwd = mkdtempSync(join(tmpdir(), "flotilla-bench-test-"));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  if (commands !== undefined) writeFileSync(join(cwd, "commands.mjs"), commands);
  const all = [...sizes, "--json", "out.json", ...args, ...(commands ? ["--commands", "./commands.mjs"] : [])];
  const { status, stdout, stderr } = spawnSync(process.execPath, [command(), "bench", ...all], {
    cwd,
    encoding: "utf8",
  });
  const json = existsSync(join(cwd, "out.json")) ? readFileSync(join(cwd, "out.json"), "utf8") : "";
  const results = json === "" ? [] : (JSON.parse(json) as BenchDocument).results;
  return { status, output: stdout + stderr, results };
}
