import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** The repository's folder. */
export const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** All that a build of `src` depends on. The last file lists the installed packages, some of which are bundled. */
export const SOURCES = [
  ...["src", "scripts", "tsconfig.json", "tsconfig.build.json"],
  ...["package.json", "package-lock.json", "node_modules/.package-lock.json"],
];

/** A hash of the names and contents of some files and folders below `root`, and of `salt`. */
export function hashOf(root, paths, salt = "") {
  const hash = createHash("sha256").update(salt);
  for (const path of paths.flatMap((path) => inputsAt(root, path))) {
    const content = readFileSync(join(root, path));
    hash.update(`\0${path}\0${content.length}\0`).update(content);
  }
  return hash.digest("hex").slice(0, 16);
}

/** Hidden files in folders, such as an editor's swap files, are left out. The compiler ignores them too. */
function inputsAt(root, path) {
  const stats = statSync(join(root, path), { throwIfNoEntry: false });
  if (stats?.isFile()) return isTest(path) ? [] : [path];
  if (!stats?.isDirectory()) return [];
  const names = readdirSync(join(root, path)).filter((name) => name !== "node_modules" && !name.startsWith("."));
  return names.sort().flatMap((name) => inputsAt(root, `${path}/${name}`));
}

/** Test files are left out, since nothing imports them. Those among fixtures are compiled like any other fixture. */
function isTest(path) {
  return /^test\/.*\.test(-d)?\.ts$/.test(path) && !/\b(fixtures|examples|programs)\b/.test(path);
}
