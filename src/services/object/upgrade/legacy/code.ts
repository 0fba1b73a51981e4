import { createHash } from "node:crypto";
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

// Fingerprints a module's code: its own text and that of everything it imports. The files are read, not run.

/** The specifier after `import`, `from` or `require`. False matches in comments are harmless. */
const SPECIFIER = /\b(?:import|from|require)\s*\(?\s*(["'])([^"'\n]+)\1/g;
/** TypeScript may import `x.ts` as `x.js`. */
const JAVASCRIPT = /\.([cm]?)js$/;

/**
 * A hash of a module and everything it imports, independent of where the files are. For an installed package, only its
 * `package.json`, which has the version, and those of its dependencies count.
 */
export function hashCode(href: string): string {
  if (!href.startsWith("file:")) return hash(href);
  const found = new Set([realpathSync(fileURLToPath(href))]);
  const hashes: string[] = [];
  // The loop also visits the files that it adds.
  for (const file of found) {
    const text = readFileSync(file, "utf8");
    hashes.push(hash(text));
    for (const imported of file.endsWith(".json") ? dependenciesOf(file, text) : importsOf(file, text)) {
      found.add(realpathSync(imported));
    }
  }
  return hash(hashes.sort().join());
}

function hash(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

function importsOf(file: string, text: string): string[] {
  return [...text.matchAll(SPECIFIER)].flatMap(([, , specifier = ""]) => {
    if (isBuiltin(specifier)) return [];
    const isPackage = !/^(\.|\/|#|file:)/.test(specifier);
    const installed = isPackage ? packageOf(file, specifier) : undefined;
    // A workspace package is a link to its sources, which change while its version stays the same.
    if (installed && /[\\/]node_modules[\\/]/.test(realpathSync(installed))) return [installed];
    return resolve(file, specifier) ?? installed ?? [];
  });
}

/** The `package.json` files of what a package depends on. Other JSON files have none. */
function dependenciesOf(file: string, text: string): string[] {
  if (!file.endsWith("package.json")) return [];
  const { dependencies = {} } = JSON.parse(text) as { dependencies?: object };
  return Object.keys(dependencies).flatMap((name) => packageOf(file, name) ?? []);
}

/** The file that an import resolves to. Undefined if Node cannot resolve it, or it is not an import. */
function resolve(file: string, specifier: string): string | undefined {
  const require = createRequire(file);
  const path = specifier.startsWith(".") ? fileURLToPath(new URL(specifier, pathToFileURL(file))) : specifier;
  for (const candidate of [path, path.replace(JAVASCRIPT, ".$1ts"), `${path}.ts`, join(path, "index.ts")]) {
    try {
      return require.resolve(candidate.startsWith("file:") ? fileURLToPath(candidate) : candidate);
    } catch {
      // Try the next candidate.
    }
  }
  return undefined;
}

/** The `package.json` of the installed package that a file imports. */
function packageOf(file: string, specifier: string): string | undefined {
  const name = specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
  const folders = createRequire(file).resolve.paths(name) ?? [];
  return folders.map((folder) => join(folder, name, "package.json")).find((path) => existsSync(path));
}
