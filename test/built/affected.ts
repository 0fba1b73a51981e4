import { posix } from "node:path";
import { testsReaching } from "./test-files.ts";

/** The rules of scripts/layers.mjs: what each part of `src` may import, and the parts that all may import. */
interface Layering {
  readonly layers: Readonly<Record<string, readonly string[]>>;
  readonly common: readonly string[];
}

/** The files that decide how every test is built and run. */
const SETUP = /^(package(-lock)?\.json|tsconfig.*\.json|vitest\.config\.ts|scripts\/.*|test\/built\/[^/]*)$/;

/** The folders of tests that are not named after the folder of `src` that they test. */
const SUBJECTS: Readonly<Record<string, string>> = { mutants: "testing" };

/**
 * The test files that changes can affect. All paths are relative to `root`, with forward slashes.
 *
 * - A file in `src` affects the tests of its folder, of the layers above it, and of the whole package.
 * - A test affects itself.
 * - Another file affects the tests that name it, also through their helpers, and those of its folder in `test`. For a
 *   file outside `test`, such as an example, those are the tests directly in `test`.
 */
export function affectedTests(root: string, changed: readonly string[], layering: Layering): string[] {
  const sources = changed.filter((path) => path.startsWith("src/")).map((path) => path.slice("src/".length));
  const others = changed.filter((path) => !path.startsWith("src/") && !path.endsWith(".test.ts"));
  const layered = new Set(Object.keys(layering.layers).map(topOf));
  const above = new Set(partsAbove(sources, layering).map(topOf));

  const isAffected = (test: string) => {
    const folder = folderOf(test);
    const subject = SUBJECTS[folder] ?? folder;
    if (layered.has(subject) ? above.has(subject) : sources.length > 0) return true;
    return changed.includes(test) || others.some((path) => SETUP.test(path) || folderOf(path) === folder);
  };
  return testsReaching(root, others.map(mentionOf))
    .filter(({ path, reaches }) => reaches || isAffected(path))
    .map(({ path }) => path)
    .sort();
}

/** The parts that contain some files of `src`, and all that may import them, directly or not. */
function partsAbove(files: readonly string[], { layers, common }: Layering): string[] {
  const partOf = (path: string): string => (path in layers || !path.includes("/") ? path : partOf(posix.dirname(path)));
  const reached = new Set(files.map(partOf));
  // The iteration includes what is added during it.
  for (const part of reached) {
    for (const [other, imports] of Object.entries(layers)) {
      if (common.includes(part) || imports.includes(part) || imports.includes(`${topOf(part)}/*`)) reached.add(other);
    }
  }
  return [...reached];
}

function topOf(part: string): string {
  return part.replace(/\/.*|\.ts$/, "");
}

/** The folder directly in `test` that contains a file, or "" if there is none. */
function folderOf(path: string): string {
  return /^test\/([^/]+)\//.exec(path)?.[1] ?? "";
}

/** Matches a file's name. Tests name a module with the extension of its source or of its compiled form. */
function mentionOf(path: string): RegExp {
  const name = posix.basename(path).replace(/\W/g, "\\$&");
  return new RegExp(`(?<![\\w-])${name.replace(/\.ts$/, ".[jt]s")}`);
}
