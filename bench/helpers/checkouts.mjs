// A checkout is built and checked by its own scripts. An old checkout and an installed package have none.
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";

async function importScript(checkout, name) {
  const path = join(checkout, "scripts/builds", name);
  return existsSync(path) ? import(pathToFileURL(path).href) : undefined;
}

/** Exits with code 2 if the checkout's `dist` is known not to be a complete build of its source. */
export async function checkDist(checkout) {
  const script = await importScript(checkout, "dist.mjs");
  if (script === undefined || script.isDistCurrent()) return;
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
 * quick build. If one checkout cannot make that, all run from their source, so that the comparison is fair.
 */
export async function entryPointsOf(folders) {
  const paths = folders.map((folder) => resolve(folder));
  const checkouts = paths.filter((path) => !path.endsWith("dist"));
  const scripts = await Promise.all(checkouts.map((checkout) => importScript(checkout, "quick.mjs")));
  const entryPoints = [];
  for (const path of paths) {
    if (basename(path) === "dist") await checkDist(dirname(path));
    if (!checkouts.includes(path)) entryPoints.push(join(path, "index.js"));
    else if (scripts.includes(undefined)) entryPoints.push(join(path, "src/index.ts"));
    else entryPoints.push(join(await scripts[checkouts.indexOf(path)].quickBuild(), "dist/index.js"));
  }
  return entryPoints;
}
