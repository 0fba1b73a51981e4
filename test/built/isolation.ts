import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, sep } from "node:path";

/** Code that needs a new process, or leaves something behind for the next test file. Vitest itself restores spies. */
const ISOLATING = [
  // Mocks of modules and globals.
  /\bvi\.(mock|doMock|resetModules|stub\w+|useFakeTimers)\b|\bsyncBuiltinESMExports\b/,
  // Settings of the process.
  /\bprocess\.(on|once|chdir|umask)\(|\bprocess\.env\S* = |\bsetFlagsFromString\b/,
  // Measurements of the process.
  /\b(memoryUsage|getHeapStatistics|resourceUsage|cpuUsage|getActiveResourcesInfo)\b|\/proc\/self\/|"node:inspector"/,
];

/** An import or re-export of a module's values. It captures the specifier, if that is relative. */
const IMPORT = /^(?:import|export) (?!type )(?:[^;"]* from )?"(\.[^"]*\.ts)"/gm;

/**
 * The test files that can share a process, and so load and compile each module once. A file can unless it is one of the
 * lab's, which have time limits, or it reaches a module in `test` that matches {@link ISOLATING}.
 * @returns paths relative to `root`.
 */
export function sharingTests(root: string): string[] {
  const folder = join(root, "test", sep);
  const modules = new Map<string, Module>();
  const canShare = (name: string) => {
    const reached = new Set([join(folder, name)]);
    for (const path of reached) {
      const module = modules.get(path) ?? readModule(path);
      modules.set(path, module);
      if (module.isIsolating) return false;
      for (const imported of module.imports) if (imported.startsWith(folder)) reached.add(imported);
    }
    return true;
  };
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts") && dirname(name) !== "lab" && canShare(name))
    .map((name) => join("test", name));
}

interface Module {
  readonly isIsolating: boolean;
  readonly imports: readonly string[];
}

function readModule(path: string): Module {
  // A missing module is for its importer's test to report.
  if (!existsSync(path)) return { isIsolating: true, imports: [] };
  const text = readFileSync(path, "utf8");
  return {
    isIsolating: ISOLATING.some((code) => code.test(text)),
    imports: Array.from(text.matchAll(IMPORT), ([, specifier = ""]) => join(dirname(path), specifier)),
  };
}
