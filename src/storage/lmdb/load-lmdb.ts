/** Loads lmdb, a native library. Call this inside the gate. */
export function loadLmdb(): Promise<Pick<typeof import("lmdb"), "open" | "ABORT">> {
  return import("lmdb");
}
