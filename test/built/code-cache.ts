import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { setFlagsFromString } from "node:v8";
import { Script } from "node:vm";
import { parse, type Token, tokTypes } from "acorn";
import { build } from "rolldown";

// A third of a thread's start is spent on loading and compiling the same code as every other thread, and Node.js 20 has
// no code cache for ES modules. It has one for scripts, so the tests' build turns each large module into a script.

/** The packages that many threads load. lmdb finds its native library relative to its own modules. */
const PACKAGES = { lmdb: "node-index.js", acorn: "dist/acorn.mjs", croner: "dist/croner.js" };

/**
 * Gives the bundles of a build, and the {@link PACKAGES} that they import, a code cache.
 * @param built the build's folder.
 * @param modules the folder with the installed packages.
 */
export async function addCodeCaches(built: string, modules: string): Promise<void> {
  const bundles = (await readdir(join(built, "src"))).filter((name) => name.endsWith(".bundled.js"));
  const packages = Object.entries(PACKAGES).map(([name, entry]) =>
    bundlePackage(join(modules, name, entry), join(built, "node_modules", name)),
  );
  const files = [...bundles.map((name) => join(built, "src", name)), ...(await Promise.all(packages))];
  const runtime = pathToFileURL(join(built, "test/built/cached-module.js"));
  await Promise.all(files.map((file) => addCodeCache(file, runtime)));
}

/** Makes a package of one module, which hides the installed package from the build. @returns that module's path. */
async function bundlePackage(entry: string, folder: string): Promise<string> {
  const file = join(folder, "index.js");
  const define = { "import.meta.url": JSON.stringify(pathToFileURL(entry)) };
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, "package.json"), JSON.stringify({ type: "module", exports: "./index.js" }));
  await build({ input: entry, platform: "node", transform: { define }, checks: { eval: false }, output: { file } });
  return file;
}

/**
 * Moves the code of an ES module to `<file>.cjs`, and writes its code cache to `<file>.cache`. The module keeps its
 * imports and exports, and evaluates the script with `runtime`. It must not reassign an export after its evaluation.
 */
export async function addCodeCache(file: string, runtime: URL): Promise<void> {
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
  const [{ code, imports, exports }] = output;
  const script = `(function (exports, require, $import) { "use strict"; ${code}\n})`;
  await writeFile(`${file}.cjs`, script);
  await writeFile(`${file}.cache`, codeCacheOf(script));
  const specifiers = imports.filter((id) => !isBuiltin(id)).map((id) => JSON.stringify(id));
  const lines = [
    `import { evaluate } from ${JSON.stringify(runtime)};`,
    ...specifiers.map((specifier, at) => `import * as imported${at} from ${specifier};`),
    `const imports = { ${specifiers.map((specifier, at) => `${specifier}: imported${at}`)} };`,
    "const exports = evaluate(import.meta, imports, (specifier, options) => import(specifier, options));",
    ...exports.map((name, at) => `const export${at} = exports.${name}; export { export${at} as ${name} };`),
  ];
  await writeFile(file, lines.join("\n"));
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
