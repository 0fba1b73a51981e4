import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, posix, sep } from "node:path";

/** An import or re-export of a module's values. It captures the specifier, if that is relative. */
const IMPORT = /^(?:import|export) (?!type )(?:[^;"]* from )?"(\.[^"]*\.ts)"/gm;

/** All test files. @returns paths relative to `root`, with forward slashes, since in a glob a backslash is an escape. */
export function testFiles(root: string): string[] {
  return readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts"))
    .map((name) => `test/${name.replaceAll(sep, "/")}`);
}

/** @param names for each folder in `test`, the names of files without `.test.ts`, separated by white space. */
export function pathsOf(names: Readonly<Record<string, string>>): string[] {
  return Object.entries(names).flatMap(([folder, list]) =>
    list.split(/\s+/).map((name) => posix.join("test", folder, `${name}.test.ts`)),
  );
}

/**
 * The test files, by default all, each with whether it reaches a module in `test` that matches one of the patterns, or that is missing.
 * @returns paths relative to `root`.
 */
export function testsReaching(
  root: string,
  patterns: readonly RegExp[],
  tests = testFiles(root),
): { path: string; reaches: boolean }[] {
  const folder = join(root, "test", sep);
  const modules = new Map<string, Module>();
  const reaches = (test: string) => {
    const reached = new Set([join(root, test)]);
    for (const path of reached) {
      const module = modules.getOrInsertComputed(path, () => readModule(path, patterns));
      if (module.matches) return true;
      for (const imported of module.imports) if (imported.startsWith(folder)) reached.add(imported);
    }
    return false;
  };
  return tests.map((path) => ({ path, reaches: reaches(path) }));
}

interface Module {
  readonly matches: boolean;
  readonly imports: readonly string[];
}

function readModule(path: string, patterns: readonly RegExp[]): Module {
  // A missing module is for its importer's test to report.
  if (!existsSync(path)) return { matches: true, imports: [] };
  const text = readFileSync(path, "utf8");
  return {
    matches: patterns.some((code) => code.test(text)),
    imports: Array.from(text.matchAll(IMPORT), ([, specifier = ""]) => join(dirname(path), specifier)),
  };
}
