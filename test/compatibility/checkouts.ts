import { readdirSync, readFileSync } from "node:fs";
import { join, sep } from "node:path";
import { pathToFileURL } from "node:url";

// Finds the files of a checkout in which any version is built. The folders of `dist` differ between versions.

/**
 * The URL of an entry point, or undefined if that version lacks it.
 * @param name a key of `exports` in package.json, such as `./etcd`.
 */
export function entryPointOf(checkout: string, name: string): string | undefined {
  const { exports } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8"));
  const target: string | undefined = exports[name]?.default;
  return target === undefined ? undefined : pathToFileURL(join(checkout, target)).href;
}

/** Imports an entry point. @throws if that version lacks it. */
export function importEntryPoint<Module>(checkout: string, name: string): Promise<Module> {
  const url = entryPointOf(checkout, name);
  if (url === undefined) throw new Error(`the package.json in ${checkout} does not export "${name}"`);
  return import(url);
}

/**
 * The URL of an internal file or folder in `dist`, or undefined if that version lacks it.
 * @param ending the end of its path, such as `object/open.js`.
 */
export function findInBuild(checkout: string, ending: string): string | undefined {
  const dist = join(checkout, "dist");
  const paths = readdirSync(dist, { recursive: true, encoding: "utf8" });
  const found = paths.find((path) => `/${path.replaceAll(sep, "/")}`.endsWith(`/${ending}`));
  return found === undefined ? undefined : pathToFileURL(join(dist, found)).href;
}
