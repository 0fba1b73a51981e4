import { realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { perThread } from "./per-thread.ts";
import { type Served, stopServing } from "./serve.ts";

/**
 * Opens the objects in a directory, first stopping those that this thread opened there in the same way. A hot reload
 * re-evaluates a module without stopping what it started.
 * @param keyOf gives the same string for all names of one directory.
 */
export function replacing<Opened extends { readonly served: Served }>(
  directory: string,
  open: () => Promise<Opened>,
  keyOf = realPathOf,
): Promise<Opened> {
  const { opened } = perThread();
  const path = keyOf(directory);
  const opening = (opened.get(path)?.() ?? Promise.resolve()).then(open);
  const reason = `a later replicate() or open() of ${directory} has replaced this object`;
  // Its errors are reported to the caller that opened it.
  const stop = () => opening.then(({ served }) => stopServing(served, reason)).catch(() => {});
  const forget = () => opened.get(path) === stop && opened.delete(path);
  opened.set(path, stop);
  // The engine's `stop` resolves when the directory is free again.
  opening.then(({ served: { backend } }) => backend.ended.then(backend.stop)).then(forget, forget);
  return opening;
}

/** Resolves symbolic links, with the same result before and after the directory is created. */
function realPathOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path));
  }
}
