import { createReadStream } from "node:fs";
import { type FileHandle, open, stat, writeFile } from "node:fs/promises";
import { addAbortSignal, type Readable } from "node:stream";
import { RaftError } from "../../../base/errors/errors.ts";
import { refuseEtcdDirectory } from "../../../cluster/directory/etcd-directory.ts";
import { isBackup } from "../../../storage/backup/backup-format.ts";
import { type BackupPart, type OpenBackup, openBackup } from "../../../storage/backup/read-backup.ts";
import { corrupt, storageError } from "../../../storage/tables/codec.ts";
import { asBackup } from "./as-backup.ts";
import { HEADER_BYTES, MAGIC } from "./bolt-format.ts";
import type { Imported } from "./imported-records.ts";
import { withTemporaryFile } from "./temporary-file.ts";

/** Enough bytes to identify a file's format. */
const HEAD_BYTES = HEADER_BYTES + 4;

/** Other file formats, by their first bytes in hexadecimal. */
const FOREIGN: readonly (readonly [RegExp, string])[] = [
  [/^$/, "it is empty"],
  [/^1f8b/, "it is compressed with gzip; unpack it first"],
  [/^28b52ffd/, "it is compressed with zstd; unpack it first"],
  [/^(efbbbf)?7b22/, "it is JSON; to read an export of objects: flotilla objects <new directory> --import <file>"],
  [/^.{32}ed0cdaed/, "it was written on a big-endian machine, whose snapshots flotilla cannot read"],
];

/**
 * Calls `use` with the content of a flotilla backup or an etcd snapshot, distinguished by their first bytes. A snapshot
 * needs random access, so one from a pipe is first copied to a temporary file.
 * @param source a path, or a stream, which is destroyed at the end.
 * @param onImported called when all of an etcd snapshot has been read.
 * @throws RaftError `ERR_INVALID_OPTION` for a directory; `ERR_STORAGE_CORRUPT`, which names the file and the cause;
 * `ERR_STORAGE_FAILED` if it cannot be read; whatever `use` throws.
 */
export async function withSource<Result>(
  source: string | Readable,
  signal: AbortSignal | undefined,
  use: (backup: OpenBackup) => Promise<Result>,
  onImported?: (imported: Imported) => void,
): Promise<Result> {
  const name = typeof source === "string" ? source : "the input";
  const fail = (error: unknown): never => {
    throw named(name, error);
  };
  const isFile = typeof source === "string" && (await isRegularFile(source).catch(fail));
  const stream = typeof source === "string" ? createReadStream(source, { highWaterMark: 1 << 20 }) : source;
  if (signal !== undefined) addAbortSignal(signal, stream);
  try {
    const { head, all } = await peek(stream).catch(fail);
    if (isBackup(head)) return await use(await openBackup(all));
    const useSnapshot = async (file: FileHandle) => {
      const { header, parts } = (await asBackup(file, signal, onImported).catch(fail)) ?? fail(foreign(head));
      return use({ header, parts: failingWith(fail, parts) });
    };
    if (isFile) {
      const file = await open(name).catch(fail);
      return await useSnapshot(file).finally(() => file.close());
    }
    if (head.length < HEAD_BYTES || head.readUInt32LE(HEADER_BYTES) !== MAGIC) fail(foreign(head));
    return await withTemporaryFile(async (file) => {
      await writeFile(file, all).catch(fail);
      return useSnapshot(file);
    });
  } finally {
    stream.destroy();
  }
}

async function isRegularFile(path: string): Promise<boolean> {
  const stats = await stat(path);
  if (!stats.isDirectory()) return stats.isFile();
  refuseEtcdDirectory(path);
  throw new RaftError("ERR_INVALID_OPTION", `${path} is a directory; expected a backup or an etcd snapshot`);
}

/** Reads the beginning of a stream. `all` yields the stream from its first byte. */
async function peek(stream: Readable): Promise<{ head: Buffer; all: AsyncIterable<Uint8Array> }> {
  const chunks: AsyncIterableIterator<Uint8Array> = stream[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < HEAD_BYTES) {
    const { done, value } = await chunks.next();
    if (done) break;
    head = Buffer.concat([head, value]);
  }
  async function* all(): AsyncGenerator<Uint8Array> {
    yield head;
    yield* chunks;
  }
  return { head, all: all() };
}

function foreign(head: Buffer): RaftError {
  const digits = head.toString("hex", 0, HEAD_BYTES);
  const [, what = "it is neither a flotilla backup nor an etcd snapshot; unpack an archive first"] =
    FOREIGN.find(([pattern]) => pattern.test(digits)) ?? [];
  return corrupt(what);
}

async function* failingWith(
  fail: (error: unknown) => never,
  parts: AsyncIterable<BackupPart>,
): AsyncGenerator<BackupPart> {
  try {
    yield* parts;
  } catch (error) {
    fail(error);
  }
}

/** Adds the source's name to the message of one of its errors. */
function named(name: string, error: unknown): unknown {
  const what = `${name} cannot be restored`;
  const isDamage = error instanceof RaftError && error.code === "ERR_STORAGE_CORRUPT";
  return isDamage ? corrupt(`${what}: ${error.message}`) : storageError(what, error);
}
