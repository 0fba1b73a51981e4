import { RaftError } from "../../base/errors.ts";

/**
 * Loads lmdb, a native library. Call this inside the gate.
 * @throws RaftError `ERR_INVALID_OPTION` if Node.js forbids the code that lmdb generates.
 */
export async function loadLmdb(): Promise<Pick<typeof import("lmdb"), "open" | "ABORT">> {
  try {
    Function("");
  } catch (cause) {
    const message = "lmdb generates code, so start Node.js without --disallow-code-generation-from-strings";
    throw new RaftError("ERR_INVALID_OPTION", message, { cause });
  }
  return import("lmdb");
}
