// The file of `simulate --page`.
import { access, constants, readFile, rm, stat, writeFile } from "node:fs/promises";
import { messageOf } from "../../base/errors/thrown.ts";
import { isRecordingHtml } from "../../tools/page/recording.ts";
import { UsageError } from "../../tools/text/usage-error.ts";

/** Checks that the page can be written, and changes nothing. @throws UsageError */
export async function checkPagePath(path: string): Promise<void> {
  const found = await stat(path).catch(() => undefined);
  if (found?.isDirectory()) throw new UsageError(`--page: "${path}" is a folder. Name a file, such as failure.html`);
  try {
    if (found !== undefined) return await access(path, constants.W_OK);
    await writeFile(path, "", { flag: "wx" });
    await rm(path);
  } catch (error) {
    throw new UsageError(
      `--page: cannot write "${path}". Name a file in an existing, writable folder (${messageOf(error)})`,
    );
  }
}

/** Deletes the file if it is the page of an earlier run. Any other file stays. @returns whether it was deleted. */
export async function removeOldPage(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => undefined);
  if (!found?.isFile() || !isRecordingHtml(await readFile(path, "utf8"))) return false;
  await rm(path);
  return true;
}
