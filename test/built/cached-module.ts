// An `import` of a built-in module would evaluate all of its lazy properties, and so load further modules.
const { readFileSync } = process.getBuiltinModule("node:fs");
const { Script } = process.getBuiltinModule("node:vm");

/** The exports of the modules that this thread has loaded, by URL. */
const loaded = new Map<string, object>();

/**
 * The exports of a module that code-cache.ts has turned into a script, or of a built-in one.
 * @param parent the URL of the importing module.
 */
export function load(specifier: string, parent: string): object {
  const builtin = process.getBuiltinModule(specifier);
  if (builtin !== undefined) return builtin;
  const url = specifier.startsWith(".") ? new URL(specifier, parent).href : import.meta.resolve(specifier);
  return loaded.getOrInsertComputed(url, () => evaluate(url));
}

/** If this process has other V8 flags than the build had, V8 ignores the cache and compiles the script. */
function evaluate(url: string): object {
  const read = (extension: string) => readFileSync(new URL(url + extension));
  const script = new Script(read(".cjs").toString(), { filename: `${url}.cjs`, cachedData: read(".cache") });
  const $import = (specifier: string) => import(specifier.startsWith(".") ? new URL(specifier, url).href : specifier);
  $import.meta = { url, resolve: import.meta.resolve };
  const exports = {};
  script.runInThisContext()(exports, (specifier: string) => load(specifier, url), $import);
  return exports;
}
