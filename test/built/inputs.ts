import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** A hash of the names and contents of some files and folders below `root`, and of the version of Node.js. */
export function hashOf(root: string, paths: readonly string[]): string {
  const hash = createHash("sha256").update(`${root} ${process.version} ${process.arch}`);
  for (const path of paths.flatMap((path) => inputsAt(root, path))) {
    const content = readFileSync(join(root, path));
    hash.update(`\0${path}\0${content.length}\0`).update(content);
  }
  return hash.digest("hex").slice(0, 16);
}

function inputsAt(root: string, path: string): string[] {
  const stats = statSync(join(root, path), { throwIfNoEntry: false });
  if (stats?.isFile()) return isTest(path) ? [] : [path];
  if (!stats?.isDirectory()) return [];
  const names = readdirSync(join(root, path)).filter((name) => name !== "node_modules");
  return names.sort().flatMap((name) => inputsAt(root, join(path, name)));
}

/** Test files are left out, since nothing imports them. Those among fixtures are compiled like any other fixture. */
function isTest(path: string): boolean {
  return /\.test(-d)?\.ts$/.test(path) && !/\b(fixtures|examples|programs)\b/.test(path);
}
