import { createReadStream } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeBackup } from "../../actors/backup/make-backup.ts";
import { restoreInto } from "../../actors/backup/make-cluster.ts";
import { type Directories, findCluster, pathsOf, storedPeersOf } from "../../actors/directory/stored-cluster.ts";
import { Supervisor } from "../../actors/supervisor.ts";
import { RaftError } from "../../base/errors.ts";
import { decodeWithin } from "../../machine/codec.ts";
import { OBJECT_VERSIONS, type StateRecord } from "../../machine/offers.ts";
import { SESSION_HEADER_BYTES } from "../../machine/sessions.ts";
import { type Batch, EntryKind, EntryReader } from "../../raft/entry.ts";
import { type BackupPart, type OpenBackup, openBackup } from "../../storage/backup/read-backup.ts";
import { withObjectStore } from "../store/engine-options.ts";
import type { Query } from "../store/protocol.ts";

/** The first query waits until the whole state is loaded. */
const QUERY_MS = 600_000;

/** One state of a cluster's object store, which does not change. */
export interface StoredCopy {
  /** The peers of the original. */
  readonly peers: readonly string[];
  /** The peers that the original began with. Undefined if its membership has never changed. */
  readonly began: readonly string[] | undefined;
  ask<Answer>(query: Query): Promise<Answer>;
  /** The records of store/keys.ts whose keys begin with `prefix`, in order and in pages. */
  records(prefix: string): AsyncIterable<readonly StateRecord[]>;
}

/**
 * Reads the objects of a running or stopped cluster, with everything that it has acknowledged. A backup is restored
 * into a temporary folder and served by one peer, so a slow reader holds nothing of the original.
 * @throws RaftError as `backup` and `restore` do; `ERR_INVALID_OPTION` if the cluster has no objects of format 2.
 */
export async function withCopy<Result>(
  directories: Directories,
  signal: AbortSignal,
  read: (copy: StoredCopy) => Promise<Result>,
): Promise<Result> {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-objects-"));
  try {
    const [file, data] = [join(folder, "backup"), join(folder, "data")];
    await makeBackup(directories, file, { signal }).catch((error: RaftError) => {
      throw withAdvice(error, directories);
    });
    const source = createReadStream(file, { highWaterMark: 1 << 20, signal });
    const { backup } = await openBackup(source)
      .then((opened) => restoreInto(data, ofObjects(opened, pathsOf(directories)[0]), ["copy"], signal))
      .finally(() => source.destroy());
    await rm(file);
    const options = { directory: data, peers: ["copy"], snapshotEvery: 0, maxCommandBytes: undefined };
    const supervisor = await Supervisor.start(withObjectStore(options, 0, { isShared: false }));
    try {
      const ask = <Answer>(query: Query) => supervisor.query<Answer>(query, { signal, timeoutMs: QUERY_MS });
      return await read({ peers: backup.peers, began: backup.began, ask, records: (prefix) => pagesOf(ask, prefix) });
    } finally {
      await supervisor.stop();
    }
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** If stores cannot be read and directories were not found, the error says how to name those. */
function withAdvice(error: RaftError, directories: Directories): RaftError {
  if (error.code !== "ERR_STORAGE_CORRUPT") return error;
  if (storedPeersOf(findCluster(directories)).every(({ absence }) => absence === undefined)) return error;
  const advice = "If the cluster's other directories have moved, give each with --directory <path>";
  return new RaftError(error.code, `${error.message}. ${advice}`, { cause: error });
}

async function* pagesOf(ask: StoredCopy["ask"], prefix: string): AsyncGenerator<readonly StateRecord[]> {
  for (let from = ""; ; ) {
    const page = await ask<StateRecord[]>({ ask: "records", prefix, from });
    const last = page.at(-1);
    if (last === undefined) return;
    yield page;
    from = `${last[0]}\0`;
  }
}

/** Refuses the backup of another state machine, which is recognized by its state or else by its commands. */
function ofObjects({ header, parts }: OpenBackup, directory: string): OpenBackup {
  const message = `${directory} holds no objects of open() or replicate(), or holds them in format 1. In that case start the app once with this version of flotilla, which upgrades them`;
  const hasState = header.state !== null && header.state.index > 0;
  if (hasState && header.state.version < OBJECT_VERSIONS) throw new RaftError("ERR_INVALID_OPTION", message);
  async function* checked(): AsyncGenerator<BackupPart> {
    for await (const part of parts) {
      if (part.kind === "log" && part.batches.some(isForeign)) throw new RaftError("ERR_INVALID_OPTION", message);
      yield part;
    }
  }
  return { header, parts: hasState ? parts : checked() };
}

function isForeign(batch: Batch): boolean {
  for (const entries = new EntryReader(batch, batch.firstIndex); entries.next(); ) {
    const { kind, bytes, end } = entries;
    if (kind !== EntryKind.command && kind !== EntryKind.sessionCommand) continue;
    const start = entries.start + (kind === EntryKind.command ? 0 : SESSION_HEADER_BYTES);
    if (start === end) continue;
    const command = decodeWithin(bytes, start, end);
    if (!Array.isArray(command) || typeof command[0] !== "number") return true;
  }
  return false;
}
