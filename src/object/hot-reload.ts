import { realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { perThread } from "./per-thread.ts";
import { type Served, stopServing } from "./serve.ts";

/**
 * Opens the object in a directory, after stopping the one that this thread has opened there in the same way. A hot reload
 * evaluates a module again without stopping what the module has started.
 */
export function replacing<Opened extends Served>(directory: string, open: () => Promise<Opened>): Promise<Opened> {
  const { opened } = perThread();
  const path = realPathOf(directory);
  const opening = (opened.get(path)?.() ?? Promise.resolve()).then(open);
  const reason = `a later replicate() of ${directory} has replaced this object`;
  // The errors belong to whoever has started this one.
  const stop = () => opening.then((served) => stopServing(served, reason)).catch(() => {});
  const forget = () => opened.get(path) === stop && opened.delete(path);
  opened.set(path, stop);
  // The engine's `stop` resolves when the directory is free again.
  opening.then((served) => served.ended.then(() => served.engine.stop())).then(forget, forget);
  return opening;
}

/** The same before and after the directory is created. */
function realPathOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path));
  }
}
