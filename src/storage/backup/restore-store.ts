import { EMPTY_SAVE, type HardState, type Save, type SnapshotChunk } from "../../raft/effects.ts";
import { type Batch, type Configuration, stampPosition } from "../../raft/entry.ts";
import { ensureFolder } from "../files/owner.ts";
import { noGate } from "../gate.ts";
import { LmdbStore } from "../lmdb.ts";
import type { Store, StoreIdentity } from "../store.ts";
import { corrupt } from "../tables/codec.ts";
import type { BackupHeader } from "./backup-format.ts";
import { storeFirstEntry } from "./first-entry.ts";
import type { OpenBackup } from "./read-backup.ts";
import { withoutMembers } from "./without-members.ts";

/** The store to create. */
export interface RestoredStore {
  /** The folder of the store. It is created if it does not exist. */
  readonly path: string;
  readonly identity: StoreIdentity;
  readonly configuration: Configuration;
}

/** The approximate number of bytes per save. */
const SAVE_BYTES = 1 << 20;

/** No peer of the old cluster has seen this term, so it has no votes and no entries. */
export function hardStateAfter({ currentTerm }: BackupHeader): HardState {
  return { currentTerm: currentTerm + 1, votedFor: undefined };
}

/**
 * Creates a peer's store from a backup. The store is durable on return. If this throws, the folder is unusable.
 * @throws RaftError as reading the backup's parts, `LmdbStore.open` and `Store.save` do.
 */
export async function restoreStore(
  backup: OpenBackup,
  { path, identity, configuration }: RestoredStore,
): Promise<void> {
  ensureFolder(path);
  const options = {
    path,
    identity,
    configuration,
    born: false,
    mustExist: true,
    durability: "disk",
    gate: noGate,
  } as const;
  const { header, parts } = backup.header.state?.index === 0 ? await storeFirstEntry(backup, options) : backup;
  const store = await LmdbStore.open(options);
  try {
    if (header.machineKinds !== undefined) store.saveMachineKinds(header.machineKinds);
    store.saveMachineNames(header.machineNames);
    const loader = new BackupLoader(store, header, configuration);
    for await (const part of parts) {
      if (part.kind === "state") loader.addState(part.data);
      else loader.addLog(part.batches.map(withoutMembers));
    }
    loader.end(hardStateAfter(backup.header));
  } finally {
    await store.close();
  }
}

/** Writes the content of a backup into a new store, in saves of about 1 MiB. */
class BackupLoader {
  readonly #store: Store;
  readonly #configuration: Configuration;
  #chunks: SnapshotChunk[] = [];
  #batches: Batch[] = [];
  /** The size of the chunks and batches buffered for the next save. */
  #bytes = 0;
  /** The number of chunks that the state has so far. */
  #chunkCount = 0;
  /** The total size of the state's chunks so far, in bytes. */
  #stateBytes = 0;
  /** Null once the state is saved, or if the backup has none. */
  #unsavedState: BackupHeader["state"];
  /** The position of the next batch. */
  #position: number;

  constructor(store: Store, header: BackupHeader, configuration: Configuration) {
    this.#store = store;
    this.#configuration = configuration;
    this.#unsavedState = header.state;
    this.#position = store.state.endPosition;
  }

  addState(data: Uint8Array): void {
    if (this.#unsavedState === null) throw corrupt("the backup continues with the state after the log has begun");
    this.#chunks.push({ number: this.#chunkCount++, data });
    this.#stateBytes += data.byteLength;
    this.#added(data.byteLength);
  }

  addLog(batches: readonly Batch[]): void {
    this.#endState();
    for (const batch of batches) {
      stampPosition(batch, this.#position);
      this.#position += batch.bytes.byteLength;
      this.#batches.push(batch);
      this.#added(batch.bytes.byteLength);
    }
  }

  end(hardState: HardState): void {
    this.#endState();
    this.#save({ hardState });
  }

  #added(byteLength: number): void {
    this.#bytes += byteLength;
    if (this.#bytes >= SAVE_BYTES) this.#save({});
  }

  /**
   * Makes the state the current snapshot, and begins the log after it, as a peer does when it installs a snapshot (§7).
   */
  #endState(): void {
    const state = this.#unsavedState;
    if (state === null) return;
    const info = { ...state, bytes: this.#stateBytes, chunks: this.#chunkCount, configuration: this.#configuration };
    this.#save({ snapshot: info, resetTo: info });
    this.#unsavedState = null;
  }

  #save(more: Partial<Save>): void {
    this.#store.save({ ...EMPTY_SAVE, chunks: this.#chunks, batches: this.#batches, ...more });
    this.#chunks = [];
    this.#batches = [];
    this.#bytes = 0;
  }
}
