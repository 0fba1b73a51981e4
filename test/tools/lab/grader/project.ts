import { execFile } from "node:child_process";
import { mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { onTestFinished } from "vitest";
import { command } from "../../../built/command.ts";

const NODE_MODULES = fileURLToPath(new URL("../../../../node_modules", import.meta.url));

/** A folder with these files, and a function that runs `flotilla lab` in it. */
export async function project(files: Record<string, string> = {}) {
  const cwd = await mkdtemp(join(tmpdir(), "flotilla-grader-test-"));
  onTestFinished(() => rm(cwd, { recursive: true, force: true }));
  await symlink(NODE_MODULES, join(cwd, "node_modules"), "junction");
  for (const [name, text] of Object.entries(files)) await writeFile(join(cwd, name), text);
  const lab = (...args: string[]) =>
    new Promise<{ code: unknown; out: string; err: string }>((resolve) => {
      execFile(process.execPath, [command(), "lab", ...args], { cwd, maxBuffer: 2 ** 26 }, (error, out, err) =>
        resolve({ code: error?.code ?? 0, out, err }),
      );
    });
  return { cwd, lab };
}
