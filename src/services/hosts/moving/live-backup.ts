import { writeFile } from "node:fs/promises";
import { RaftError } from "../../../base/errors/errors.ts";
import { AtomicFile } from "../../../cluster/backup/atomic-file.ts";
import type { BackupResult } from "../../../cluster/backup/make-backup.ts";
import { BackupEncoder, type BackupHeader } from "../../../storage/backup/backup-format.ts";
import { storageError } from "../../../storage/tables/codec.ts";
import { is } from "../connection/etcd.ts";
import { type PrefixReader, Replaced, readOutline } from "../log/stored-log.ts";
import type { EtcdOptions } from "../options.ts";
import { contentOf } from "./backup-content.ts";
import { at } from "./move.ts";

/*
 * A backup of a prefix whose hosts may be running. It only reads, so the hosts do not know of it, and may replace the
 * snapshot and delete the log meanwhile.
 *
 * The outline is read linearizably, so its log has every command that was acknowledged before. The rest is read at the
 * outline's revision, where deleted keys still exist. Once etcd has compacted that revision, the current keys serve,
 * since their values never change. Only if they are deleted too does the backup start over.
 */

const MAX_ATTEMPTS = 10;

/**
 * Writes a backup of a prefix to a file, which appears only when it is complete.
 * @throws RaftError `ERR_INVALID_OPTION` if the file exists or the prefix has no log; `ERR_COMPACTED` if the hosts outrun
 * every attempt; `ERR_TIMEOUT` if etcd does not answer; `ERR_STORAGE_LOST`, `ERR_STORAGE_FULL`, `ERR_STORAGE_FAILED`.
 */
export async function backupFromEtcd(
  etcd: EtcdOptions,
  target: string,
  { overwrite, signal }: { readonly overwrite: boolean; readonly signal: AbortSignal },
): Promise<Omit<BackupResult, "peer">> {
  let file: AtomicFile | undefined;
  try {
    const output = new AtomicFile(target, overwrite);
    file = output;
    const write = (place: PrefixReader) =>
      copyPrefix(place, (content) => output.write((handle) => writeFile(handle, content)));
    const [{ cluster, lastIndex }, [, bytes]] = await at(etcd, signal, write, { failsFast: true });
    await output.finish();
    return { cluster, lastIndex, bytes };
  } catch (error) {
    file?.discard();
    throw storageError(`${target} cannot be written`, error);
  }
}

/**
 * Reads a prefix as a backup.
 * @param write consumes the backup, and passes on its errors. It is called again if the backup starts over.
 */
export async function copyPrefix<Written>(
  place: PrefixReader,
  write: (backup: AsyncIterable<Uint8Array>) => Promise<Written>,
): Promise<[BackupHeader, Written]> {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const outline = await readOutline(place);
    try {
      const { header, encode } = await contentOf(pinnedTo(outline.revision, place), outline);
      const whole = async function* (encoder: BackupEncoder) {
        yield* encode(encoder);
        yield* encoder.end();
      };
      return [header, await write(whole(new BackupEncoder()))];
    } catch (error) {
      if (!(error instanceof Replaced || is(error, "futureRevision"))) throw error;
    }
  }
  throw new RaftError(
    "ERR_COMPACTED",
    `in each of ${MAX_ATTEMPTS} attempts, the hosts replaced their snapshot and etcd compacted it before it was read. ` +
      "Take the backup over a faster link to etcd, or while the hosts write less",
  );
}

/** Reads at a revision until that is compacted, and from then on the current keys. */
function pinnedTo(revision: number, { requests, layout }: PrefixReader): PrefixReader {
  let isCompacted = false;
  const call: PrefixReader["requests"]["call"] = async (method, request, isLarge) => {
    if (request.revision !== undefined) return requests.call(method, request, isLarge);
    try {
      if (!isCompacted) return await requests.call(method, { ...request, revision }, isLarge);
    } catch (error) {
      if (!is(error, "compacted")) throw error;
      isCompacted = true;
    }
    return requests.call(method, request, isLarge);
  };
  return { requests: { call }, layout };
}
