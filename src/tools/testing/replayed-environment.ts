import type { Asked, Digests } from "../../actors/recording/record.ts";
import type { Random } from "../../base/random.ts";
import { type Batch, parseBatch } from "../../raft/entry.ts";
import type { StoreReader } from "../../raft/initial-state.ts";

const NOTHING: Asked = { drawn: [], read: [], chunks: [] };

/** Supplies the algorithm with the recorded random numbers, entries and chunks. */
export class ReplayedEnvironment implements StoreReader {
  readonly #digests: Digests;
  #drawn: number[] = [];
  #read: (readonly Uint8Array[])[] = [];
  #chunks: Asked["chunks"] = [];

  constructor(digests: Digests) {
    this.#digests = digests;
  }

  /** Sets what the next call may request. */
  answer({ drawn, read, chunks }: Asked = NOTHING): void {
    this.#drawn = [...drawn];
    this.#read = [...read];
    this.#chunks = [...chunks];
  }

  readonly random: Random = () => {
    const number = this.#drawn.shift();
    if (number === undefined) throw new NotRecorded("a random number");
    return number;
  };

  readonly read = (from: number): Batch[] => {
    const batches = this.#read.shift();
    if (batches === undefined) throw new NotRecorded(`the entries from ${from} on`);
    return batches.map((bytes) => parseBatch(bytes.slice()));
  };

  readonly readChunk = (index: number, chunk: number): Uint8Array | undefined => {
    if (this.#chunks.length === 0) throw new NotRecorded(`chunk ${chunk} of the snapshot of ${index}`);
    const digest = this.#chunks.shift();
    return digest && this.#digests.standIn(digest);
  };
}

/** The algorithm requested something that it did not request in the recorded run. */
class NotRecorded extends Error {
  constructor(what: string) {
    super(`it requests ${what}, which the recorded run did not`);
  }
}
