import { access } from "node:fs/promises";
import { join } from "node:path";
import { withTimeout } from "../../base/time/with-timeout.ts";

// Every start loads this module, and loads the rest of this folder only if it needs to.

/** See writers.ts. No peer can have this name. It is not hidden, so that it is copied along with the stores. */
export const WRITERS_FILE = "archive@writers";
/** How long a disk may take to read or write that file. */
export const DISK_MS = 5_000;

/** Whether one of these directories has ever written to an archive. */
export async function hasWriters(directories: readonly string[]): Promise<boolean> {
  const first = Promise.any(directories.map((directory) => access(join(directory, WRITERS_FILE)).then(() => true)));
  return (await withTimeout(first, DISK_MS).catch(() => false)) === true;
}
