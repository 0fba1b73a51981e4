import Module from "node:module";
import { dirname, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { digestOfFile, isRequire, type KeptCode, linkOf, nameOf } from "./kept-modules.ts";
import { homeUrl, isFlotillaSpecifier } from "./module-graph.ts";

/**
 * Makes this thread load kept modules in place of the project's files, for the rest of its life.
 *
 * Invariant: kept code reaches no file of today's project, but for flotilla's own and those with an unchanged digest.
 * @param onMissing is called if the kept code asks for any other module. It may end the thread. Otherwise the import or
 * the `require` throws the same error.
 */
export function serveModules({ modules, root }: KeptCode, onMissing: (error: RaftError) => void): void {
  const [files, links] = [new Map(Object.entries(modules.files)), new Map(Object.entries(modules.links))];
  const urlOf = (name: string) => pathToFileURL(resolve(root, name)).href;
  const home = homeUrl().href;
  const missing = (problem: string) => {
    const error = new RaftError("ERR_MACHINE_MODULE", problem);
    onMissing(error);
    return error;
  };
  Module.registerHooks({
    resolve(specifier, context, next) {
      if (specifier === urlOf(modules.entry)) return { url: specifier, shortCircuit: true };
      const parent = nameOf(context.parentURL, root);
      const known =
        parent === undefined || context.parentURL?.startsWith(home) ? undefined : links.get(dirname(parent));
      if (known === undefined || Module.isBuiltin(specifier) || isFlotillaSpecifier(specifier))
        return next(specifier, context);
      const linked = known[linkOf(specifier, context)];
      if (linked !== undefined) return { url: urlOf(linked), shortCircuit: true };
      const today = unlessThrown(() => next(specifier, context));
      const name = nameOf(today?.url, root);
      if (today !== undefined && (name === undefined || files.has(name) || today.url.startsWith(home))) return today;
      const problem = `${parent} loads ${JSON.stringify(specifier)}, but only what it had loaded when its constructor returned is kept`;
      // Packages look for optional modules, and expect this code.
      throw Object.assign(missing(problem), { code: isRequire(context) ? "MODULE_NOT_FOUND" : "ERR_MODULE_NOT_FOUND" });
    },
    load(url, context, next) {
      const name = nameOf(url, root);
      const kept = name === undefined ? undefined : files.get(name);
      if (name === undefined || kept === undefined) return next(url, context);
      if ("source" in kept) {
        const format = kept.format ?? (isRequire(context) ? undefined : "commonjs");
        return { format, source: kept.source, shortCircuit: true };
      }
      if (digestOfFile(resolve(root, name)) === kept.digest) return next(url, context);
      throw missing(`${name} has changed, and only the text of modules is kept`);
    },
  });
}
