import type { ClusterDirectories } from "../../../cluster/directory/cluster-directories.ts";
import { mergeWatermarks, type Watermarks } from "../../../cluster/directory/watermark-file.ts";
import type { Watermark } from "../../../storage/watermark.ts";

type WatermarkFiles = Pick<ClusterDirectories, "readWatermarks" | "writeWatermarks">;

/**
 * The watermarks of a cluster's stores: those in its files, and those of the threads that have run since. They are
 * recorded only when a thread starts or exits, so copies of the disks that were made during one run fit together.
 */
export class KnownWatermarks {
  readonly #files: WatermarkFiles;
  #known: Watermarks = {};
  #isDirty = false;
  #written = Promise.resolve();

  constructor(files: WatermarkFiles) {
    this.#files = files;
  }

  /** Resolves once everything that is known now is in the files. */
  get written(): Promise<void> {
    return this.#written;
  }

  /** Reads the files. Call it before a store is opened in a directory that has just been locked. */
  async load(): Promise<void> {
    const read = await this.#files.readWatermarks();
    this.#known = mergeWatermarks([this.#known, read]);
  }

  of(store: string): Watermark | undefined {
    return this.#known[store];
  }

  /** Records a watermark, unless a higher one is known. */
  raise(store: string, watermark: Watermark): void {
    this.#known = mergeWatermarks([this.#known, { [store]: watermark }]);
    if (this.#isDirty) return;
    this.#isDirty = true;
    this.#written = this.#written.then(() => {
      this.#isDirty = false;
      return this.#files.writeWatermarks(this.#known);
    });
  }
}
