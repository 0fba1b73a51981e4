import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RaftError } from "../../../base/errors/errors.ts";
import { removeTree } from "../../../base/system/busy-files.ts";
import { ClusterStores, MAX_ATTEMPTS } from "../../../cluster/backup/cluster-stores.ts";
import { findWith, lockAgainstOtherMachine } from "../../../cluster/backup/make-backup.ts";
import {
  type Directories,
  pathsOf,
  type StoredCluster,
  storedPeersOf,
} from "../../../cluster/directory/stored-cluster.ts";
import type { StateRecord } from "../../../machine/offers.ts";
import { hasGone } from "../../../storage/inspection/inspect-store.ts";
import { type Ask, type Questioned, questionStore } from "../../../storage/inspection/question-store.ts";
import { StoreReader } from "../../../storage/inspection/read-store.ts";
import type { DirectoryLock } from "../../../storage/lock/directory-lock.ts";
import type { Query } from "../store/protocol.ts";
import { pagesOf } from "../store/records.ts";
import type { AnswererOptions } from "./store-answerer.ts";

/** One state of a cluster's object store, which does not change. It answers one request at a time. */
export interface StoredObjects {
  readonly peers: readonly string[];
  /** The peers that the cluster began with. Undefined if its membership has never changed. */
  readonly began: readonly string[] | undefined;
  /** When it was the current state, in milliseconds since 1970, if it is that of a backup or an archive. */
  readonly time?: number;
  ask<Answer>(query: Query): Promise<Answer>;
  /** The records of store/keys.ts whose keys begin with `prefix`, in order and in pages. */
  records(prefix: string): AsyncIterable<readonly StateRecord[]>;
}

/**
 * Reads the objects of a running or stopped cluster, with everything that it has acknowledged. It chooses the store that
 * a backup would, and reads it in place.
 * @param read is called again with another store if the first is damaged or deleted. It holds a read transaction, so it
 * should not wait for a slow consumer.
 * @param checksAll whether a store is used only if all its records can be found, which takes reading them.
 * @param origin what an error calls the data, if the directories hold only a temporary copy.
 * @throws RaftError as `backup` does; `ERR_INVALID_OPTION` if the cluster has no objects, or has them in format 1.
 */
export async function readObjects<Result>(
  directories: Directories,
  signal: AbortSignal,
  read: (stored: StoredObjects) => Promise<Result>,
  checksAll = false,
  origin = pathsOf(directories)[0],
): Promise<Result> {
  const locks: DirectoryLock[] = [];
  const reader = new StoreReader(signal);
  try {
    const found = await findWith(reader, directories);
    for (const directory of Object.values(found.present)) {
      const lock = await lockAgainstOtherMachine(directory, reader);
      if (lock !== undefined) locks.push(lock);
    }
    const stores = new ClusterStores(() => findWith(reader, directories), signal, reader);
    for (let attempt = 1; ;) {
      const { best, identity } = await stores.choose(false).catch((error: RaftError) => {
        throw withAdvice(error, found);
      });
      const members = { peers: best.configuration.voters, began: identity.began ?? identity.initial };
      const outcome = await question({ peer: best.id, checksAll }, best.path, signal, (askStore) => {
        const ask = refusingOthers(askStore, origin);
        return read({ ...members, ask, records: (prefix) => pagesOf(ask, prefix) });
      }).catch(async (error: unknown) => {
        if (signal.aborted || !(await hasGone(best.path, reader))) throw error;
      });
      if (outcome !== undefined && "result" in outcome) return outcome.result;
      if (outcome === undefined || (await hasGone(best.path, reader))) continue;
      if (attempt++ === MAX_ATTEMPTS) {
        throw new RaftError("ERR_STORAGE_CORRUPT", `the store of ${best.id} cannot be read: ${outcome.problem}`);
      }
      if (outcome.wasOpened) stores.exclude(best, outcome.problem);
    }
  } finally {
    await reader.close();
    for (const lock of locks) await lock.release();
  }
}

async function question<Result>(
  reader: Omit<AnswererOptions, "scratch">,
  path: string,
  signal: AbortSignal,
  use: (ask: Ask) => Promise<Result>,
): Promise<Questioned<Result>> {
  const options: AnswererOptions = { ...reader, scratch: join(tmpdir(), `flotilla-objects-${randomUUID()}`) };
  try {
    return await questionStore(path, { module: "services/object/data/store-answerer", options }, signal, use);
  } finally {
    await removeTree(options.scratch);
  }
}

function refusingOthers(ask: Ask, origin: string): StoredObjects["ask"] {
  return async <Answer>(query: Query) => {
    const answer = await ask(query);
    if (answer !== undefined) return answer as Answer;
    const message = `${origin} holds no objects of open() or replicate(), or holds them in format 1. In that case start the app once with this version of flotilla, which upgrades them; restore a backup or an archive to a directory for that`;
    throw new RaftError("ERR_INVALID_OPTION", message);
  };
}

/** If stores cannot be read and directories were not found, the error says how to name those. */
function withAdvice(error: RaftError, found: StoredCluster): RaftError {
  if (error.code !== "ERR_STORAGE_CORRUPT") return error;
  if (storedPeersOf(found).every(({ absence }) => absence === undefined)) return error;
  const advice = "If the cluster's other directories have moved, give each with --directory <path>";
  return new RaftError(error.code, `${error.message}. ${advice}`, { cause: error });
}
