import { join, sep } from "node:path";
import { platform } from "./platform.ts";

/**
 * Whether two absolute paths are equal, or one lies inside the other. Symbolic links are not followed. Case is ignored
 * where file systems usually ignore it.
 */
export function overlap(one: string, other: string): boolean {
  const [first, second] = [comparable(one), comparable(other)];
  return first.startsWith(second) || second.startsWith(first);
}

function comparable(path: string): string {
  return join(platform.ignoresCase ? path.normalize().toLowerCase() : path, sep);
}
