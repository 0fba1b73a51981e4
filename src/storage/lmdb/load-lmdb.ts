import { RaftError } from "../../base/errors/errors.ts";

/** What flotilla uses of lmdb. Its types omit `nativeAddon`. */
export interface Lmdb extends Pick<typeof import("lmdb"), "open" | "ABORT"> {
  readonly nativeAddon: { readonly Txn: new (environment: unknown, flags: number) => { abort(): void } };
}

/**
 * Loads lmdb, a native library. Call this inside the gate.
 * @throws RaftError `ERR_INVALID_OPTION` if Node.js forbids the code that lmdb generates.
 */
export async function loadLmdb(): Promise<Lmdb> {
  try {
    Function("");
  } catch (cause) {
    const message = "lmdb generates code, so start Node.js without --disallow-code-generation-from-strings";
    throw new RaftError("ERR_INVALID_OPTION", message, { cause });
  }
  return (await import("lmdb")) as unknown as Lmdb;
}
