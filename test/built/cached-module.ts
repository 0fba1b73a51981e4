// An `import` of a built-in module would evaluate all of its lazy properties, and so load further modules.
const { readFileSync } = process.getBuiltinModule("node:fs");
const { Script } = process.getBuiltinModule("node:vm");

/**
 * Evaluates the script that code-cache.ts has made of a module. If this process has other V8 flags than the build had,
 * V8 ignores the cache and compiles the script.
 * @param imports the modules that it imports, by specifier, except the built-in ones.
 * @param load the module's `import()`.
 * @returns its exports.
 */
export function evaluate(meta: ImportMeta, imports: Readonly<Record<string, object>>, load: object): object {
  const filename = `${meta.filename}.cjs`;
  const cachedData = readFileSync(`${meta.filename}.cache`);
  const run = new Script(readFileSync(filename, "utf8"), { filename, cachedData }).runInThisContext();
  const exports = {};
  const require = (specifier: string) => imports[specifier] ?? process.getBuiltinModule(specifier);
  run(exports, require, Object.assign(load, { meta }));
  return exports;
}
