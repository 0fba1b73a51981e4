import type { Save } from "../../../raft/effects.ts";
import type { Batch } from "../../../raft/entry.ts";
import type { GradualTable, MachineChange, PeerStore, StoredState } from "../../../storage/store.ts";
import type { CrashPoint } from "./crash-points.ts";
import { saveKind } from "./crash-points.ts";

/** The callbacks from a {@link SimStore} to its peer. Any of them may throw, to kill the process or to fail a write. */
export interface DiskHost {
  /** The process passes a crash point. */
  at(point: CrashPoint): void;
  /** The process is about to use its disk. A process that has lost the disk dies here. */
  touch(): void;
  /** A write begins. */
  beginWrite(): void;
  /** A save is durable. */
  written(save: Save): void;
  /** A write is done, but may still be reported as failed. */
  endWrite(): void;
  /** The process is about to read the snapshot that ends with this entry. */
  restoring(index: number): void;
}

/** A store whose disk may be slow, full or failing, and whose process may die before and after each write. */
export class SimStore implements PeerStore {
  readonly #inner: PeerStore;
  readonly #host: DiskHost;
  #snapshotIndex: number;

  constructor(inner: PeerStore, host: DiskHost) {
    this.#inner = inner;
    this.#host = host;
    this.#snapshotIndex = inner.state.snapshot?.index ?? 0;
  }

  get state(): StoredState {
    return this.#inner.state;
  }

  get machine(): GradualTable {
    return this.#inner.machine;
  }

  save(save: Save, change?: MachineChange): void {
    const host = this.#host;
    const kind = saveKind(save);
    host.touch();
    host.at(`before save: ${kind}`);
    host.beginWrite();
    this.#inner.save(save, change);
    if (save.snapshot !== undefined) this.#snapshotIndex = save.snapshot.index;
    host.written(save);
    host.endWrite();
    host.at(`after save: ${kind}`);
  }

  sweep(): boolean {
    const host = this.#host;
    host.touch();
    host.at("before sweep");
    const more = this.#inner.sweep();
    host.at("after sweep");
    return more;
  }

  read(from: number, maxBytes: number): Batch[] {
    this.#host.touch();
    return this.#inner.read(from, maxBytes);
  }

  readChunk(index: number, chunk: number): Uint8Array | undefined {
    this.#host.touch();
    return this.#inner.readChunk(index, chunk);
  }

  readSnapshot(): Iterable<Uint8Array> {
    this.#host.touch();
    this.#host.restoring(this.#snapshotIndex);
    return this.#inner.readSnapshot();
  }

  close(): Promise<void> {
    return this.#inner.close();
  }
}
