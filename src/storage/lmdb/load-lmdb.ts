import { closeSync, openSync, readSync } from "node:fs";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import { isMainThread } from "node:worker_threads";

type Lmdb = Pick<typeof import("lmdb"), "open" | "ABORT">;

/**
 * Loads lmdb, a native library. Call this inside the gate. `require` is preferred because it loads one file where
 * `import` loads a dozen: 45 ms per thread instead of 75.
 */
export async function loadLmdb(): Promise<Lmdb> {
  const require = createRequire(import.meta.url);
  const file = require.resolve("lmdb");
  if (!isSameAsUrl(file)) return import("lmdb");
  const load = (): Lmdb => require("lmdb");
  return file in require.cache ? load() : withKnownLibc(() => withLazyEncoder(createRequire(file), load));
}

/**
 * Whether a path means the same when it is read as a URL. lmdb's file for `require` reads its own path as a URL to find
 * the native library, and fails if a folder has `#`, `?` or `%` in its name.
 */
function isSameAsUrl(file: string): boolean {
  return new URL(`file:${file}`).href === pathToFileURL(file).href;
}

/**
 * Defers lmdb's own copy of msgpackr and its native addon, which take 8 ms per thread to load. lmdb uses only the class
 * `Encoder`, and only for tables that are not binary. Stores have no such table, but the user's code may open one.
 * @param require resolves packages as lmdb does.
 */
function withLazyEncoder(require: NodeJS.Require, load: () => Lmdb): Lmdb {
  const file = require.resolve("msgpackr");
  if (file in require.cache) return load();
  const Encoder = new Proxy(class {}, { construct: (_, args) => Reflect.construct(require(file).Encoder, args) });
  require.cache[file] = { id: file, filename: file, loaded: true, exports: { Encoder } } as NodeJS.Module;
  try {
    return load();
  } finally {
    delete require.cache[file];
  }
}

/**
 * Tells lmdb's loader which C library to load the addon for. It would otherwise load detect-libc, and with it
 * `node:child_process` and `node:net`, which takes 4 ms per thread. The main thread's environment is left alone, since
 * native code in other threads may be reading it.
 */
function withKnownLibc(load: () => Lmdb): Lmdb {
  if (isMainThread || "LIBC" in process.env || !usesGlibc()) return load();
  process.env["LIBC"] = "glibc";
  try {
    return load();
  } finally {
    delete process.env["LIBC"];
  }
}

/** Whether the header of the running executable names glibc's dynamic linker. False without /proc. */
function usesGlibc(): boolean {
  const header = Buffer.alloc(2_048);
  try {
    const descriptor = openSync("/proc/self/exe", "r");
    try {
      readSync(descriptor, header);
    } finally {
      closeSync(descriptor);
    }
  } catch {
    return false;
  }
  return header.includes("/ld-linux-");
}
