import type { KeptModules } from "../../../machine/loading/kept-modules.ts";
import type { KeptOptions } from "./kept-options.ts";

/** How the name of each file of code begins. */
export const PREFIX = "code-";

/** The code of a release, or why it cannot run again. */
export type KeptRelease = { readonly modules: KeptModules; readonly options: KeptOptions } | { readonly why: string };

/** Other code that a peer has found in its folder. */
export interface FoundCode {
  /** Only what is trusted has modules. */
  readonly release: KeptRelease;
  /** The files of the running code that are new or have changed since; under the same hash, only packages. Empty if unknown. */
  readonly changed: readonly string[];
}

/** The name of the file for the code with this version and `hashOfCode`. */
export function fileOfCode({ version, code }: { readonly version: number; readonly code: string | undefined }): string {
  return `${PREFIX}${version}-${code}`;
}
