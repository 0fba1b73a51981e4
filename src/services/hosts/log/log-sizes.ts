import { invariant } from "../../../base/errors/errors.ts";
import type { Manifest } from "../layout.ts";

/** etcd's approximate overhead per batch. Counting it lets many small batches trigger a snapshot too. */
const BATCH_OVERHEAD_BYTES = 512;

/** What the log occupies in etcd, in bytes. */
export interface Sizes {
  /** The generation of the last snapshot, or 0. */
  readonly generation: number;
  readonly snapshot: number;
  /** The batches after that snapshot. */
  readonly log: number;
}

/** Tracks the size of the last snapshot, and of the batches that it does not cover. */
export class LogSizes implements Sizes {
  generation = 0;
  snapshot = 0;
  /** The version of the state machine that wrote the last snapshot, or 0. */
  version = 0;
  log = 0;
  readonly #byGeneration = new Map<number, number>();

  addBatch(generation: number, valueBytes: number): void {
    const bytes = valueBytes + BATCH_OVERHEAD_BYTES;
    this.log += bytes;
    this.#byGeneration.set(generation, (this.#byGeneration.get(generation) ?? 0) + bytes);
  }

  setSnapshot(manifest: Manifest): void {
    this.generation = manifest.generation;
    this.snapshot = manifest.bytes;
    this.version = manifest.version;
    for (const [generation, bytes] of this.#byGeneration) {
      if (generation >= manifest.generation) continue;
      this.#byGeneration.delete(generation);
      this.log -= bytes;
    }
    invariant(this.#byGeneration.size > 0 || this.log === 0, () => `an empty log takes ${this.log} bytes`);
  }
}
