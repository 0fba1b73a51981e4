import { type Around, defaultOf, importExports } from "../../../machine/loading/load.ts";

/**
 * Imports a module, and finds its workload: the export `simulation`, or else the default export, or else the exported
 * functions. Simulations and benchmarks share this, so that one file serves both.
 * @param isWanted whether a value is a workload of a kind that the caller can run.
 * @param leftOut the app's flags whose preloads did not run in this thread.
 * @returns the workload if there is one, and the export `simulation`, whatever that is.
 * @throws RaftError `ERR_MACHINE_MODULE` if the module cannot be loaded.
 */
export async function findWorkload<Wanted>(
  href: string,
  isWanted: (value: unknown) => value is Wanted,
  leftOut: readonly string[] = [],
  around?: Around,
): Promise<{ readonly workload: Wanted | undefined; readonly simulation: unknown }> {
  const exports = await importExports(href, leftOut, around, "the workload's module");
  // The exports of a module that was compiled to CommonJS are in `default`.
  const simulation: unknown = Object(exports).simulation ?? Object(exports.default).simulation;
  return { workload: [simulation, defaultOf(exports), exports, exports.default].find(isWanted), simulation };
}
