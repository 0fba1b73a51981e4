import { randomBytes } from "node:crypto";
import { existsSync, realpathSync, statSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { removeFile } from "../base/busy-files.ts";
import { RaftError } from "../base/errors.ts";
import { ANY_FILE } from "../base/special-files.ts";
import { renameSynced } from "../storage/files/durable-files.ts";
import { adviseIfDenied } from "../storage/files/permanent-errors.ts";

/** A file that gets its name when it is complete and on disk. */
export class BackupFile {
  readonly #file: string;
  readonly #part: string;
  readonly #overwrite: boolean;

  /** @throws RaftError `ERR_INVALID_OPTION` */
  constructor(target: string, overwrite: boolean) {
    this.#overwrite = overwrite;
    this.#file = this.#checkTarget(resolve(target));
    this.#part = `${this.#file}.${randomBytes(4).toString("hex")}.part`;
  }

  /** Writes the content, which replaces that of an earlier attempt. */
  async write<Result>(fill: (handle: FileHandle) => Promise<Result>): Promise<[result: Result, bytes: number]> {
    const handle = await open(this.#part, "w").catch((error: unknown) => {
      throw adviseIfDenied(error, `This user cannot create files in ${dirname(this.#file)}; choose another folder`);
    });
    try {
      const result = await fill(handle);
      await handle.sync();
      return [result, (await handle.stat()).size];
    } finally {
      await handle.close();
    }
  }

  async finish(): Promise<void> {
    // Another process may have created the file meanwhile.
    this.#checkTarget(this.#file);
    renameSynced(this.#part, this.#file);
  }

  discard(): void {
    removeFile(this.#part);
  }

  /** Checks that the file may be written. @returns its real path, so that a symbolic link is preserved. */
  #checkTarget(file: string): string {
    const found = statSync(file, ANY_FILE);
    if (found === undefined && !existsSync(dirname(file))) {
      throw new RaftError("ERR_STORAGE_FAILED", `the folder ${dirname(file)} does not exist: create it first`);
    }
    if (found === undefined) return file;
    if (!found.isFile()) throw new RaftError("ERR_INVALID_OPTION", `${file} exists and is not a regular file`);
    if (!this.#overwrite)
      throw new RaftError(
        "ERR_INVALID_OPTION",
        `${file} already exists; to replace it, add --overwrite or overwrite: true`,
      );
    return realpathSync(file);
  }
}
