// The steps of all builds. Each is a script for `node`, since Windows runs those in node_modules/.bin only in a shell.
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { ROOT } from "./inputs.mjs";

const COMPILER = join(ROOT, "node_modules/typescript/bin/tsc");
const BUNDLER = join(ROOT, "node_modules/rolldown");

/**
 * False before `npm ci`, and without the devDependencies. The compiler alone proves nothing: npm keeps it when it omits
 * them, since it is an optional peer of valibot.
 */
export function hasBuildTools() {
  return existsSync(COMPILER) && existsSync(BUNDLER);
}

/** @param project the path of a tsconfig.json, relative to the repository. */
export async function compile(project, outDir) {
  if (!hasBuildTools()) {
    throw new Error(
      "Cannot build flotilla from source: its devDependencies have to be installed first, with `npm ci`.",
    );
  }
  await node(COMPILER, "-p", project, "--outDir", outDir);
}

export function trim(dist) {
  return node("scripts/trim.mjs", dist);
}

export async function bundle(dist) {
  await Promise.all([node("scripts/bundle-modules.mjs", dist), node("scripts/bundle-page.mjs", dist)]);
}

async function node(...args) {
  try {
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd: ROOT });
    process.stderr.write(stdout + stderr);
  } catch (error) {
    // The compiler prints its errors to stdout, which the message lacks.
    throw new Error(`${error.message}${error.stdout ?? ""}`);
  }
}
