import { accessSync } from "node:fs";

/** Whether the path exists, and this user has the permissions in `mode`, such as `constants.W_OK`. */
export function isAccessible(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return true;
  } catch {
    return false;
  }
}
