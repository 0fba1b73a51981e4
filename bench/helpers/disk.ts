import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";

/** The space that the files below a directory take on the disk. */
export function diskMb(directory: string): number {
  const blocksOf = (name: string) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0;
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return (512 * names.reduce((sum, name) => sum + blocksOf(name), 0)) / 1e6;
}
