import { randomBytes } from "node:crypto";
import { createReadStream, createWriteStream, existsSync, realpathSync, rmSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { addAbortSignal } from "node:stream";
import { pipeline } from "node:stream/promises";
import { renameSynced } from "../../actors/directory/durable-files.ts";
import type { Directories } from "../../actors/directory/stored-cluster.ts";
import { exportLines } from "../../object/data/export.ts";
import { importLines } from "../../object/data/import.ts";
import type { Line } from "../../object/data/lines.ts";
import { type StoredCopy, withCopy } from "../../object/data/stored-copy.ts";
import { wallNow } from "../../timers.ts";
import { jsonOf } from "./printable.ts";

const PROGRESS_MS = 2_000;
/** About how many characters are written at a time. */
const WRITE_LENGTH = 64 << 10;

/** Writes an export to stdout, or to a file that gets its name when it is complete. */
export async function exportTo(directories: Directories, file: string, overwrite: boolean, signal: AbortSignal) {
  const progress = new Progress("exported");
  if (file === "-") {
    await withCopy(directories, signal, (copy) =>
      pipeline(textOf(copy, progress), process.stdout, { signal, end: false }),
    );
    return progress.end();
  }
  const target = checkTarget(file, overwrite);
  const part = `${target}.${randomBytes(4).toString("hex")}.part`;
  try {
    await withCopy(directories, signal, (copy) =>
      pipeline(textOf(copy, progress), createWriteStream(part, { flush: true }), { signal }),
    );
    renameSynced(part, checkTarget(file, overwrite));
  } finally {
    rmSync(part, { force: true });
  }
  progress.end();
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

/** @returns the real path, so that a symbolic link is preserved. */
function checkTarget(file: string, overwrite: boolean): string {
  if (!existsSync(file)) return resolve(file);
  if (!statSync(file).isFile()) throw new Error(`${file} is not a regular file; for stdout give "-"`);
  if (!overwrite) throw new Error(`${file} already exists; to replace it, add --overwrite`);
  return realpathSync(file);
}

async function* textOf(copy: StoredCopy, progress: Progress): AsyncGenerator<string> {
  let text = "";
  for await (const line of exportLines(copy)) {
    text += `${jsonOf(line)}\n`;
    progress.add(line);
    if (text.length < WRITE_LENGTH) continue;
    yield text;
    text = "";
  }
  yield text;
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
    const count = this.#counts.get(type);
    if (count !== undefined) this.#counts.set(type, count + 1);
    if (wallNow() - this.#reportedAt >= PROGRESS_MS) this.#report("so far");
  }

  end(): void {
    this.#report(this.#verb);
  }

  #report(label: string): void {
    const counts = Array.from(this.#counts, ([type, count]) => `${count} ${type}${count === 1 ? "" : "s"}`);
    process.stderr.write(`${label}: ${counts.join(", ")}\n`);
    this.#reportedAt = wallNow();
  }
}
