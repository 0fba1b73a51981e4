import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";

/** The size of a file, or of all files below a folder. 0 if there is none. */
export function bytesOf(path: string): number {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats?.isDirectory()) return stats?.size ?? 0;
  return readdirSync(path).reduce((sum, name) => sum + bytesOf(join(path, name)), 0);
}
