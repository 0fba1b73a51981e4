import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeTree } from "../base/system/busy-files.ts";

/** Calls `use` with a new folder that only this user can read, and removes it afterwards. */
export async function inTemporaryFolder<Result>(
  purpose: string,
  use: (folder: string) => Promise<Result>,
): Promise<Result> {
  const folder = mkdtempSync(join(tmpdir(), `flotilla-${purpose}-`));
  try {
    return await use(folder);
  } finally {
    await removeTree(folder);
  }
}
