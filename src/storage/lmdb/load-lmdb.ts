import { createRequire } from "node:module";
import { RaftError } from "../../base/errors/errors.ts";
import { ownModule } from "../../home.ts";

/** What flotilla uses of lmdb. Its types omit `nativeAddon`. */
export interface Lmdb extends Pick<typeof import("lmdb"), "open" | "ABORT"> {
  readonly nativeAddon: {
    readonly Txn: new (environment: unknown, flags: number) => { abort(): void };
    /** The `open` that was called first in this thread. Every other copy of lmdb passes its calls on to it. */
    open?: unknown;
  };
}

/**
 * Loads lmdb, a native library. Call this inside the gate.
 *
 * Its CommonJS build is one file, and loads faster than its ES modules. A user's code may import those in the same
 * thread. The two copies would disagree on the native buffer for values, so flotilla must read no value through lmdb.
 * @throws RaftError `ERR_INVALID_OPTION` if Node.js forbids the code that lmdb generates.
 */
export async function loadLmdb(): Promise<Lmdb> {
  try {
    Function("");
  } catch (cause) {
    const message = "lmdb generates code, so start Node.js without --disallow-code-generation-from-strings";
    throw new RaftError("ERR_INVALID_OPTION", message, { cause });
  }
  try {
    return unshared(createRequire(ownModule("home"))("lmdb"));
  } catch {
    // A tool that prunes an app, as Next.js does, keeps only what it sees imported. And with a global `document`, the
    // CommonJS build looks for its native library at the page's URL. Any other failure recurs here.
    return (await import("lmdb")) as unknown as Lmdb;
  }
}

/** Keeps this copy from opening the user's databases, whose values it would encode without the user's extensions of msgpackr. */
function unshared({ open, ABORT, nativeAddon }: Lmdb): Lmdb {
  const openOwn = (...args: Parameters<typeof open>) => {
    const first = nativeAddon.open;
    try {
      return open(...args);
    } finally {
      nativeAddon.open = first;
    }
  };
  return { open: openOwn as typeof open, ABORT, nativeAddon };
}
