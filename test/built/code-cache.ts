import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { setFlagsFromString } from "node:v8";
import { Script } from "node:vm";
import { parse, type Token, tokTypes } from "acorn";
import { build } from "rolldown";

// A third of a thread's start is spent on loading and compiling the same code as every other thread, and a build can
// fill a code cache with all functions only for a script. So the tests' build turns each large module into one.

/** The packages that many threads load. lmdb finds its native library relative to its own modules. */
const PACKAGES = { lmdb: "node-index.js", acorn: "dist/acorn.mjs", croner: "dist/croner.js" };

/** The bundles that become scripts. That of the dashboard imports Hono, and is loaded too rarely for that to pay. */
const BUNDLE = /(?<!dashboard)\.bundled\.js/;

/** An import from such a bundle, as rolldown writes it. */
const BUNDLE_IMPORT = new RegExp(`^import (\\{.*\\}) from ("[^"]*${BUNDLE.source}");$`, "gm");

/**
 * Makes a build load its bundles, and the {@link PACKAGES}, from a code cache.
 * @param built the build's folder.
 * @param modules the folder with the installed packages.
 */
export async function addCodeCaches(built: string, modules: string): Promise<void> {
  const loader = pathToFileURL(join(built, "test/built/cached-module.js"));
  const packages = Object.entries(PACKAGES).map(([name, entry]) =>
    cachePackage(join(modules, name, entry), join(built, "node_modules", name), loader),
  );
  await Promise.all([cacheBundles(join(built, "src"), loader), ...packages]);
}

/**
 * Replaces the bundles in a folder by scripts. A bundle must not reassign an export after its evaluation.
 * @param loader the URL of the compiled cached-module.ts.
 */
export async function cacheBundles(folder: string, loader: URL): Promise<void> {
  const names = (await readdir(folder, { recursive: true })).filter((name) => name.endsWith(".js"));
  for (const file of names.map((name) => join(folder, name))) {
    if (BUNDLE.test(file)) await replaceByScript(file);
    else await loadBundlesWith(loader, file);
  }
}

async function loadBundlesWith(loader: URL, file: string): Promise<void> {
  const code = await readFile(file, "utf8");
  const changed = code.replace(
    BUNDLE_IMPORT,
    (_, names: string, specifier) => `const ${names.replaceAll(" as ", ": ")} = $load(${specifier}, import.meta.url);`,
  );
  if (changed !== code) await writeFile(file, `${changed}\nimport { load as $load } from "${loader}";\n`);
}

/** Makes a package of one script, which hides the installed package from the build. */
async function cachePackage(entry: string, folder: string, loader: URL): Promise<void> {
  const file = join(folder, "index.js");
  const define = { "import.meta.url": JSON.stringify(pathToFileURL(entry)) };
  await build({ input: entry, platform: "node", transform: { define }, checks: { eval: false }, output: { file } });
  const names = (await replaceByScript(file)).filter((name) => name !== "default");
  const exports = `export const { ${names} } = load("./index.js", import.meta.url);`;
  await writeFile(file, `import { load } from "${loader}";\n${exports}\n`);
  await writeFile(join(folder, "package.json"), JSON.stringify({ type: "module", exports: "./index.js" }));
}

/** Replaces an ES module by the script `<file>.cjs`, and its code cache `<file>.cache`. @returns the names of its exports. */
async function replaceByScript(file: string): Promise<string[]> {
  await writeFile(file, withoutImportExpressions(await readFile(file, "utf8")));
  const { output } = await build({
    input: file,
    external: (id) => id !== file,
    makeAbsoluteExternalsRelative: false,
    platform: "node",
    treeshake: false,
    checks: { eval: false },
    write: false,
    output: { format: "cjs", exports: "named" },
  });
  const [{ code, exports }] = output;
  const script = `(function (exports, require, $import) { "use strict"; ${code}\n})`;
  await Promise.all([writeFile(`${file}.cjs`, script), writeFile(`${file}.cache`, codeCacheOf(script)), rm(file)]);
  return exports;
}

/** Replaces `import(…)` and `import.meta`, which a script cannot resolve, by `$import(…)` and `$import.meta`. */
function withoutImportExpressions(code: string): string {
  const tokens: Token[] = [];
  parse(code, { ecmaVersion: "latest", sourceType: "module", onToken: tokens });
  const isExpression = ({ type }: Token, at: number) =>
    type === tokTypes._import &&
    tokens[at - 1]?.type !== tokTypes.dot &&
    (tokens[at + 1]?.type === tokTypes.parenL || tokens[at + 1]?.type === tokTypes.dot);
  const cuts = [0, ...tokens.filter(isExpression).map(({ start }) => start)];
  return cuts.map((start, at) => code.slice(start, cuts[at + 1])).join("$");
}

/** A cache with every function compiled. V8 accepts it only under the flags that were set when it was serialised. */
function codeCacheOf(code: string): Buffer {
  setFlagsFromString("--no-lazy");
  const script = new Script(code);
  setFlagsFromString("--lazy");
  return script.createCachedData();
}
