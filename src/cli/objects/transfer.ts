import { createReadStream, statSync } from "node:fs";
import { type FileHandle, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { addAbortSignal } from "node:stream";
import { inChunks } from "../../base/bytes/chunks.ts";
import { counted } from "../../base/quantities.ts";
import { ANY_FILE } from "../../base/system/special-files.ts";
import { AtomicFile } from "../../cluster/backup/atomic-file.ts";
import { exportLines } from "../../services/object/data/export.ts";
import { importLines } from "../../services/object/data/import.ts";
import type { Line } from "../../services/object/data/lines.ts";
import type { StoredObjects } from "../../services/object/data/stored-objects.ts";
import { wallNow } from "../../timers.ts";
import { isFile } from "../is-directory.ts";
import { printAll, stderr } from "../output.ts";
import { inTemporaryFolder } from "../temporary-folder.ts";
import { jsonOf } from "./printable.ts";
import type { Source } from "./source.ts";

const PROGRESS_MS = 2_000;

/** Writes an export to stdout, or to a file that is renamed into place once it is complete. */
export async function exportTo(source: Source, file: string, overwrite: boolean, signal: AbortSignal) {
  if (file === "-") return exportToStdout(source, signal);
  if (isFile(file) && !statSync(file, ANY_FILE)?.isFile())
    throw new Error(`${file} is not a regular file; for stdout give "-"`);
  const output = new AtomicFile(file, overwrite, "--overwrite");
  try {
    const [progress] = await source((stored) => output.write((handle) => writeExport(stored, handle, signal)), true);
    await output.finish();
    progress.end();
  } finally {
    output.discard();
  }
}

/** Goes through a file, so that a slow consumer holds no read transaction, and a damaged store leaves no partial output. */
function exportToStdout(source: Source, signal: AbortSignal): Promise<void> {
  return inTemporaryFolder("export", async (folder) => {
    const file = join(folder, "export");
    const progress = await source((stored) => writeExport(stored, file, signal), true);
    await printAll(createReadStream(file), signal);
    progress.end();
  });
}

async function writeExport(stored: StoredObjects, file: string | FileHandle, signal: AbortSignal): Promise<Progress> {
  const progress = new Progress("exported");
  await writeFile(file, inChunks(textOf(stored, progress)), { signal });
  return progress;
}

/** Creates a cluster from the export in a file or in stdin. */
export async function importFrom(
  directory: string,
  file: string,
  peers: readonly string[] | undefined,
  signal: AbortSignal,
): Promise<void> {
  const progress = new Progress("imported");
  const source = addAbortSignal(signal, file === "-" ? process.stdin : createReadStream(file));
  try {
    await importLines(source, directory, { peers, signal, onLine: (line) => progress.add(line) });
  } finally {
    source.destroy();
  }
  progress.end();
}

async function* textOf(stored: StoredObjects, progress: Progress): AsyncGenerator<string> {
  for await (const line of exportLines(stored)) {
    progress.add(line);
    yield `${jsonOf(line)}\n`;
  }
}

/** Counts lines, and reports on stderr, since stdout may carry the export. */
class Progress {
  readonly #verb: string;
  readonly #counts = new Map(["object", "timer", "receipt", "event", "consumer"].map((type) => [type, 0]));
  #reportedAt = wallNow();

  constructor(verb: string) {
    this.#verb = verb;
  }

  add({ type }: Line): void {
    if (this.#counts.has(type) || type === "task" || type === "entry")
      this.#counts.set(type, (this.#counts.get(type) ?? 0) + 1);
    if (wallNow() - this.#reportedAt >= PROGRESS_MS) this.#report("so far");
  }

  end(): void {
    this.#report(this.#verb);
  }

  #report(label: string): void {
    const counts = Array.from(this.#counts, ([type, count]) => counted(count, type, `${type.replace(/y$/, "ie")}s`));
    stderr.write(`${label}: ${counts.join(", ")}\n`);
    this.#reportedAt = wallNow();
  }
}
