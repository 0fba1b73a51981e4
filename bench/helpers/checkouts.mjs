// A checkout is built and checked by its own scripts. An installed package has none.
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";

function scriptOf(checkout, name) {
  return pathToFileURL(join(checkout, "scripts/builds", name));
}

/** Exits with code 2 if the checkout's `dist` is known not to be a complete build of its source. */
export async function checkDist(checkout) {
  const script = scriptOf(checkout, "dist.mjs");
  if (!existsSync(script) || (await import(script.href)).isDistCurrent()) return;
  console.error(
    `${resolve(checkout, "dist")} is missing, incomplete or out of date. In its checkout, run: npm run build`,
  );
  process.exit(2);
}

/** The entry point in a checkout's `dist`, after {@link checkDist}. */
export async function buildOf(checkout) {
  await checkDist(checkout);
  return join(checkout, "dist/index.js");
}

/**
 * The entry points for a comparison. A folder that ends in `dist` is a build, and any other a checkout, which gets a
 * quick build.
 */
export async function entryPointsOf(folders) {
  const entryPoints = [];
  for (const path of folders.map((folder) => resolve(folder))) {
    if (basename(path) === "dist") await checkDist(dirname(path));
    if (path.endsWith("dist")) entryPoints.push(join(path, "index.js"));
    else {
      const { quickBuild } = await import(scriptOf(path, "quick.mjs").href);
      entryPoints.push(join(await quickBuild(), "dist/index.js"));
    }
  }
  return entryPoints;
}
