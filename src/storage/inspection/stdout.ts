import { fstatSync, writeFile } from "node:fs";
import { promisify } from "node:util";
import { platform } from "../../base/system/platform.ts";

/** Thrown when writing to stdout fails. Its `cause` is the system's error. */
export class StdoutError extends Error {
  override readonly name = "StdoutError";
}

const STDOUT = 1;
// Errors reach the caller of `writeOut`. Without a listener they would also crash the process.
process.stdout.on("error", () => {});
let isFile: boolean | undefined;

/**
 * Writes all bytes to stdout, and resolves once the system has accepted them. If stdout is a file, `process.stdout`
 * would not notice a short write on a full disk. It would also block this thread, as it does for a named pipe.
 * @throws StdoutError if stdout is closed or the disk fails.
 */
export async function writeOut(parts: readonly Uint8Array[]): Promise<void> {
  isFile ??= platform.hasNamedPipes || fstatSync(STDOUT).isFile();
  try {
    for (const part of parts) {
      if (isFile) await promisify(writeFile)(STDOUT, part);
      else if (part.byteLength > 0) await writeToStream(part);
    }
  } catch (cause) {
    throw new StdoutError((cause as Error).message, { cause });
  }
}

function writeToStream(part: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(part, (error) => (error ? reject(error) : resolve()));
  });
}
