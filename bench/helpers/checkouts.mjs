import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";

/** The entry point in a checkout's `dist`, which its own script brings up to date. An installed package has no such script. */
export async function buildOf(checkout) {
  const script = resolve(checkout, "scripts/build.mjs");
  if (existsSync(script)) execFileSync(process.execPath, [script], { cwd: checkout, stdio: ["ignore", 2, 2] });
  return join(checkout, "dist/index.js");
}

/** The entry points for a comparison. A folder that ends in `dist` is a build, and any other a checkout. */
export async function entryPointsOf(folders) {
  const entryPoints = [];
  for (const path of folders.map((folder) => resolve(folder))) {
    if (basename(path) === "dist") entryPoints.push(await buildOf(dirname(path)));
    else entryPoints.push(path.endsWith("dist") ? join(path, "index.js") : await buildOf(path));
  }
  return entryPoints;
}
