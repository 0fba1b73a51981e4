import { RaftError } from "../base/errors.ts";
import { divergenceOf } from "./files/divergence.ts";
import { syncNewFolder } from "./files/sync.ts";
import type { Gate } from "./gate.ts";
import { openJournaled } from "./journal/journaled.ts";
import { flushDataFile, isFlushInDoubt } from "./lmdb/flush.ts";
import { hasDataFile, prepareFolder } from "./lmdb/lmdb-file.ts";
import { removeUnfinished } from "./lmdb/unfinished.ts";
import type { Durability, StoreOptions } from "./store.ts";
import { storageError } from "./tables/codec.ts";
import { openRecords, storeLost } from "./tables/opening.ts";
import { RecordStore } from "./tables/record-store.ts";
import type { Records } from "./tables/records.ts";
import type { Watermark } from "./watermark.ts";

/** The options of {@link LmdbStore.open}: where the store is, and how durable its saves are. */
export interface LmdbStoreOptions extends StoreOptions {
  /** The store's folder, which must contain nothing else. It is created if it does not exist. */
  readonly path: string;
  /**
   * With `process`, the operating system decides when to write to the disk. Saves are faster, but a power failure can
   * destroy the whole store, unless it was closed before.
   */
  readonly durability: Durability;
  /**
   * With durability `process`, whether `close` flushes everything to disk. Default true. Set it to false if you flush
   * the data files yourself after closing all stores.
   */
  readonly flushesAtClose?: boolean | undefined;
  /**
   * The store makes every native call inside this gate. Release a `HeldGate` only after `open` has settled, since
   * loading lmdb is a native call too. Use `noGate` in a thread that is never terminated.
   */
  readonly gate: Gate;
  /** @internal A store that is behind it is refused. */
  readonly watermark?: Watermark | undefined;
}

/**
 * A peer's store on disk. Each store has its own LMDB environment and writes synchronously. With durability `disk`,
 * writes go to a journal first, and each save is on disk when it returns.
 */
export class LmdbStore extends RecordStore {
  /** The folder whose data file `close` must flush. Undefined if there is nothing to flush. */
  #unflushed: string | undefined;
  #closed: Promise<void> | undefined;

  /**
   * Loads lmdb in this thread, and opens or creates the store. On failure, nothing is left open.
   * @throws RaftError `ERR_STORAGE_LOST` if the store is missing, belongs to another peer, or has a newer format;
   * `ERR_INVALID_OPTION` if it was created for other voters; `ERR_STORAGE_CORRUPT` if it is damaged; `ERR_STORAGE_FULL`
   * if the disk has less than 1 MiB free; `ERR_STORAGE_FAILED`, with the cause, for any other failure;
   * `ERR_DIVERGED` if scrubbing has marked it.
   */
  static async open(options: LmdbStoreOptions): Promise<LmdbStore> {
    const { path, durability, identity, born, flushesAtClose = true } = options;
    let records: Records | undefined;
    try {
      if (born && !hasDataFile(path)) throw storeLost(identity);
      const divergence = divergenceOf(path);
      if (divergence !== undefined) {
        throw new RaftError("ERR_DIVERGED", `the store at ${path} cannot be used: ${divergence}. Replace the peer`);
      }
      if (!born) removeUnfinished(path);
      prepareFolder(path);
      if (durability === "disk" && isFlushInDoubt(path)) await flushDataFile(path);
      records = await openJournaled(options);
      const opened = openRecords(records, options, options.watermark);
      if (!born) syncNewFolder(path);
      const store = new LmdbStore(records, opened);
      if (durability === "process" && flushesAtClose) store.#unflushed = path;
      return store;
    } catch (error) {
      // The original error is more informative than one from closing.
      await records?.close().catch(() => {});
      throw storageError(`the store at ${path} cannot be opened`, error);
    }
  }

  override close(): Promise<void> {
    this.#closed ??= super.close().then(async () => {
      if (this.#unflushed !== undefined) await flushDataFile(this.#unflushed);
    });
    return this.#closed;
  }
}
