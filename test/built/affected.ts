import { posix } from "node:path";
import { componentOf } from "../../scripts/layers.mjs";
import { testFiles, testsReaching } from "./test-files.ts";

// Selects the test files for `test:changed`. All paths are relative to `root`, with forward slashes.

/** The rules of scripts/layers.mjs: what each part of `src` may import, and the parts that all may import. */
interface Layering {
  readonly layers: Readonly<Record<string, readonly string[]>>;
  readonly common: readonly string[];
}

/** The files that decide how every test is built and run. */
const SETUP = /^(package(-lock)?\.json|tsconfig.*\.json|vitest\.config\.ts|scripts\/.*|test\/built\/[^/]*)$/;

/** The folders of tests that are not named after the component that they test. */
const SUBJECTS: Readonly<Record<string, string>> = { mutants: "tools/testing" };

/**
 * The tests that are nearest to some changes.
 *
 * - A file in `src` selects the tests of its folder, those that import the file, also through their helpers, and `core`.
 * - A test selects itself.
 * - Another file selects the tests that name it, also through their helpers, and those of its component in `test`. For a
 *   file outside `test`, such as an example, those are the tests directly in `test`.
 */
export function nearTests(root: string, changed: readonly string[], core: readonly string[]): string[] {
  const sources = sourcesAmong(changed);
  const others = changed.filter((path) => !path.startsWith("src/") && !path.endsWith(".test.ts"));
  const isNear = (test: string) =>
    changed.includes(test) ||
    (sources.length > 0 && core.includes(test)) ||
    sources.some((source) => isTestOf(source, test)) ||
    others.some((path) => SETUP.test(path) || testedBy(path) === testedBy(test));
  return testsReaching(root, [...sources.map((source) => mentionOf(`src/${source}`)), ...others.map(mentionOfName)])
    .filter(({ path, reaches }) => reaches || isNear(path))
    .map(({ path }) => path)
    .sort();
}

/** The {@link nearTests}, and for a file in `src` also the tests of the layers above it and of the whole package. */
export function wideTests(root: string, changed: readonly string[], layering: Layering): string[] {
  const sources = sourcesAmong(changed);
  const layered = new Set(Object.keys(layering.layers).map(subjectOf));
  const above = new Set(partsAbove(sources, layering).map(subjectOf));
  const isAbove = (test: string) => {
    const subject = SUBJECTS[testedBy(test)] ?? testedBy(test);
    return layered.has(subject) ? above.has(subject) : sources.length > 0;
  };
  return [...new Set([...nearTests(root, changed, []), ...testFiles(root).filter(isAbove)])].sort();
}

/** The changed files of `src`, as paths below it. */
function sourcesAmong(changed: readonly string[]): string[] {
  return changed.filter((path) => path.startsWith("src/")).map((path) => path.slice("src/".length));
}

/**
 * Whether a test belongs to the folder of a file of `src`: it is in the folder of that name, below it, or in a parent
 * folder of the same component, where the tests that span several subfolders are.
 */
function isTestOf(source: string, test: string): boolean {
  if (!source.includes("/")) return testedBy(test) === "";
  const mirror = `test/${posix.dirname(source)}/`;
  const folder = `${posix.dirname(test)}/`;
  return testedBy(test) === componentOf(source) && (folder.startsWith(mirror) || mirror.startsWith(folder));
}

/** The parts that contain some files of `src`, and all that may import them, directly or not. */
function partsAbove(files: readonly string[], { layers, common }: Layering): string[] {
  const partOf = (path: string): string => (path in layers || !path.includes("/") ? path : partOf(posix.dirname(path)));
  const reached = new Set(files.map(partOf));
  // The iteration includes what is added during it.
  for (const part of reached) {
    for (const [other, imports] of Object.entries(layers)) {
      const mayImport = common.includes(part) || imports.includes(part) || imports.includes(`${componentOf(part)}/*`);
      if (mayImport) reached.add(other);
    }
  }
  return [...reached];
}

/** The component whose tests cover a part. */
function subjectOf(part: string): string {
  return part === "kv.ts" ? "cluster/kv" : componentOf(part);
}

/** The component, or other folder of `test`, that contains a file. It is "" for a file directly in `test`, or outside. */
function testedBy(path: string): string {
  const below = /^test\/(.*\/.*)/.exec(path)?.[1];
  return below === undefined ? "" : componentOf(below);
}

/** Matches the end of a path. Tests name a module with the extension of its source or of its compiled form. */
function mentionOf(ending: string): RegExp {
  const escaped = ending.replace(/\W/g, "\\$&");
  return new RegExp(`(?<![\\w-])${escaped.replace(/\.ts$/, ".[jt]s")}`);
}

function mentionOfName(path: string): RegExp {
  return mentionOf(posix.basename(path));
}
