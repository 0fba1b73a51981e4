import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import Module, { type ResolveHookContext } from "node:module";
import { dirname, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { unlessThrown } from "../../base/errors/thrown.ts";

/*
 * A state machine's modules as Node.js has run them, after all loaders. So running them again needs neither tsx, nor
 * tsconfig.json, nor the packages. module-recorder.ts records them, and serve-modules.ts runs them.
 *
 * Files and folders are named by their paths from the project's root, since a deploy may move the project.
 */

/** The modules of one release, and how they import each other. */
export interface KeptModules {
  /** The file that exports the class. */
  readonly entry: string;
  readonly files: Readonly<Record<string, KeptModule>>;
  /** The file of each {@link linkOf}, by folder and not by file: `require` resolves a specifier once in each folder. */
  readonly links: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** The {@link digestOfFile} of each file in `node_modules`. Unlike a loader's output, it does not depend on the path. */
  readonly packages: Readonly<Record<string, string | undefined>>;
}

/** One file of {@link KeptModules}. */
export type KeptModule =
  | { readonly format: string | undefined; readonly source: string }
  /** The {@link digestOfFile} of a module that has no text, such as an addon. It runs again only if it is unchanged. */
  | { readonly digest: string | undefined };

/** Modules that a thread runs in place of the project's files. */
export interface KeptCode {
  readonly modules: KeptModules;
  /** The {@link rootOf} today's project. */
  readonly root: string;
  /** The `hashOfCode` with which they have accepted commands. */
  readonly code: string;
  /** The version under which they have done so. */
  readonly version: number;
}

/** The root of a module's project: the folder of the nearest package.json, or else its own. */
export function rootOf(href: string): string {
  return dirname(unlessThrown(() => Module.findPackageJSON(href)) ?? fileURLToPath(href));
}

/** The name of a file in {@link KeptModules}. It drops the queries that loaders add. Undefined if the URL is no file. */
export function nameOf(url: string | undefined, root: string): string | undefined {
  return url?.startsWith("file:") ? relative(root, fileURLToPath(url)) : undefined;
}

/** Identifies a resolution within a folder. A package may give `import` and `require` different files. */
export function linkOf(specifier: string, context: Pick<ResolveHookContext, "conditions">): string {
  return `${isRequire(context) ? "require" : "import"} ${specifier}`;
}

/** Whether a resolution is that of `require`, and not of `import`. */
export function isRequire({ conditions }: Pick<ResolveHookContext, "conditions">): boolean {
  return [...(conditions ?? [])].includes("require");
}

/** Undefined if the file cannot be read. */
export function digestOfFile(path: string): string | undefined {
  return unlessThrown(() => createHash("sha256").update(readFileSync(path)).digest("hex"));
}
