import { fileURLToPath } from "node:url";
import { checkHome, isSource, ownModule, resolvePackage } from "../../home.ts";

/**
 * The entry point of the process that reads a store, and the Node options needed to run it: under tsx and vitest it is
 * TypeScript.
 */
export function readingProgram(): { readonly module: string; readonly execArgv: string[] } {
  checkHome();
  const module = fileURLToPath(ownModule("storage/inspection/reading-process"));
  return { module, execArgv: isSource ? ["--import", resolvePackage("tsx")] : [] };
}
