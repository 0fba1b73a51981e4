import { createHash } from "node:crypto";
import type { Stats } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { equalBytes } from "../../../base/bytes/bytes.ts";
import { snapshotOf } from "../../../cluster/replica/durable-state.ts";
import { pack } from "../../../machine/codec/codec.ts";
import type { StateRecord } from "../../../machine/offers.ts";
import { joinContent } from "../../../machine/snapshot-content.ts";
import type { BackupHeader } from "../../../storage/backup/backup-format.ts";
import type { BackupPart, OpenBackup } from "../../../storage/backup/read-backup.ts";
import { corrupt } from "../../../storage/tables/codec.ts";
import type { KeyedRecord } from "../../../storage/tables/records.ts";
import { nextIteration, wallNow } from "../../../timers.ts";
import { VERSION } from "../../../version.ts";
import { BoltReader, damaged } from "./bolt-reader.ts";
import { type Imported, importedRecords } from "./imported-records.ts";

/**
 * Every page size is a multiple of this, so the remainder of the file size shows whether a hash follows the database.
 */
const SECTOR_BYTES = 512;
const HASH_BYTES = 32;
const READ_BYTES = 1 << 20;
/** The log index assigned to the imported state: the first after the configuration. */
const INDEX = 2;
/** The prefix of the synthetic cluster id in the header. */
const ORIGIN = "etcd-snapshot-";

/**
 * Presents an etcd snapshot as a backup of a one-peer cluster, so that it is restored like any other. Only the two ends
 * of the file are read up front. It yields to the event loop after each part of about 64 KiB.
 * @returns undefined if the file is not a bbolt database.
 * @throws RaftError `ERR_STORAGE_CORRUPT`, also while the parts are read.
 */
export async function asBackup(
  file: FileHandle,
  signal?: AbortSignal,
  onImported?: (imported: Imported) => void,
): Promise<OpenBackup | undefined> {
  const stats = await file.stat();
  const database = BoltReader.open(file.fd, stats.size);
  if (database === undefined) return undefined;
  const rest = stats.size % SECTOR_BYTES;
  if (rest !== 0 && rest !== HASH_BYTES) {
    throw corrupt(`it is truncated or padded: ${rest} bytes follow its last page, where a SHA-256 has ${HASH_BYTES}`);
  }
  const header: BackupHeader = {
    flotilla: VERSION,
    time: stats.mtime.toISOString(),
    cluster: ORIGIN + (await fingerprint(file, stats.size)),
    peers: ["default"],
    machineKinds: ["etcd"],
    currentTerm: 1,
    // The size is not known yet. The restore counts it.
    state: { index: INDEX, term: 1, time: wallNow(), version: 0, bytes: 0 },
    lastIndex: INDEX,
  };
  return { header, parts: partsOf(file, stats, importedRecords(database, onImported), signal) };
}

/** Whether a header was created by {@link asBackup}. */
export function isEtcdSnapshot({ cluster }: BackupHeader): boolean {
  return cluster.startsWith(ORIGIN);
}

async function* partsOf(
  file: FileHandle,
  stats: Stats,
  records: Iterable<StateRecord>,
  signal: AbortSignal | undefined,
): AsyncGenerator<BackupPart> {
  try {
    if (stats.size % SECTOR_BYTES === HASH_BYTES) await checkHash(file, stats.size - HASH_BYTES, signal);
    for (const data of joinContent({ count: 0, records: [] }, snapshotOf(packedRecords(records)))) {
      yield { kind: "state", data };
      await nextIteration();
      signal?.throwIfAborted();
    }
  } finally {
    // A running etcd reuses pages, so a concurrent change explains any corruption, and may also cause some that goes
    // undetected.
    await checkUnchanged(file, stats);
  }
}

function* packedRecords(records: Iterable<StateRecord>): Generator<KeyedRecord> {
  for (const [key, value] of records) yield { key, value: pack(value) };
}

/** Compares the first bytes of a file with the hash that follows them. */
async function checkHash(file: FileHandle, bytes: number, signal: AbortSignal | undefined): Promise<void> {
  const hash = createHash("sha256");
  for (let at = 0; at < bytes; at += READ_BYTES) {
    hash.update(await read(file, at, Math.min(READ_BYTES, bytes - at)));
    signal?.throwIfAborted();
  }
  if (!equalBytes(hash.digest(), await read(file, bytes, HASH_BYTES)))
    throw damaged("it does not match the SHA-256 at its end");
}

async function checkUnchanged(file: FileHandle, before: Stats): Promise<void> {
  const { mtimeMs, size } = await file.stat();
  if (mtimeMs === before.mtimeMs && size === before.size) return;
  throw corrupt("it changed while it was read. Stop etcd first, or take a snapshot with `etcdctl snapshot save`");
}

/** Identifies a snapshot by its ends: the meta pages, which every transaction changes, and the hash if there is one. */
async function fingerprint(file: FileHandle, size: number): Promise<string> {
  const ends = [await read(file, 0, READ_BYTES), await read(file, Math.max(0, size - READ_BYTES), READ_BYTES)];
  return createHash("sha256").update(Buffer.concat(ends)).digest("hex").slice(0, 32);
}

async function read(file: FileHandle, position: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, position);
  return buffer.subarray(0, bytesRead);
}
