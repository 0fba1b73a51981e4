import { join } from "node:path";

/** The file of a module of this folder, for `node` to run. */
export function appFile(name: string): string {
  return join(import.meta.dirname, `${name}.ts`);
}
