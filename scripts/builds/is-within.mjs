import { isAbsolute, relative, sep } from "node:path";

/** Whether a path is this folder, or below it. */
export function isWithin(folder, path) {
  // The result is absolute if the path leads to another drive.
  const fromFolder = relative(folder, path);
  return !isAbsolute(fromFolder) && fromFolder.split(sep)[0] !== "..";
}
