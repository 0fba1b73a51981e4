import { randomUUID } from "node:crypto";
import { type FileHandle, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Calls `use` with an empty temporary file. The file is unlinked, so nothing remains even if the process is killed. */
export async function withTemporaryFile<Result>(use: (file: FileHandle) => Promise<Result>): Promise<Result> {
  const path = join(tmpdir(), `flotilla-etcd-${randomUUID()}`);
  const file = await open(path, "wx+", 0o600);
  try {
    await rm(path);
    return await use(file);
  } finally {
    await file.close();
  }
}
