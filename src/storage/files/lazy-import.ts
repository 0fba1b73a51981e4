import { RaftError } from "../../base/errors/errors.ts";
import { descriptorShortage } from "./shortage.ts";

/**
 * Runs an `import()`, unless file descriptors are short. Node.js would report that as an invalid `package.json`.
 * @throws RaftError `ERR_STORAGE_FAILED` instead of such an attempt; what `load` throws.
 */
export async function lazyImport<Module>(load: () => Promise<Module>): Promise<Module> {
  checkDescriptors();
  return load();
}

/** The check of {@link lazyImport}, for work that imports modules further down. */
export function checkDescriptors(): void {
  const cause = descriptorShortage();
  if (cause === undefined) return;
  const message = `this process has too few free file descriptors (${cause.message}). Try again later, or raise its limit`;
  throw new RaftError("ERR_STORAGE_FAILED", message, { cause });
}
