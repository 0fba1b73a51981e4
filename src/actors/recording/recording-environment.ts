import type { Random } from "../../base/random.ts";
import type { Stored, StoreReader } from "../../raft/initial-state.ts";
import type { RaftOptions } from "../../raft/options.ts";
import type { Asked, Digests } from "./record.ts";

/**
 * Records the random numbers and store reads that the algorithm requests during a call. Reads of the same store between
 * calls are not recorded.
 */
export class RecordingEnvironment {
  readonly random: Random;
  readonly reader: StoreReader;
  /** Undefined between two calls. */
  #asked: Asked | undefined;

  constructor({ random }: Pick<RaftOptions, "random">, reader: StoreReader, digests: Digests) {
    this.random = () => {
      const number = random();
      this.#asked?.drawn.push(number);
      return number;
    };
    this.reader = {
      read: (from, maxBytes) => {
        const batches = reader.read(from, maxBytes);
        this.#asked?.read.push(batches.map(({ bytes }) => bytes.slice()));
        return batches;
      },
      readChunk: (index, chunk) => {
        const data = reader.readChunk(index, chunk);
        this.#asked?.chunks.push(data && digests.of(data));
        return data;
      },
    };
  }

  begin(): void {
    this.#asked = { drawn: [], read: [], chunks: [] };
  }

  /** @returns undefined if the algorithm requested nothing. */
  end(): Asked | undefined {
    const asked = this.#asked;
    this.#asked = undefined;
    if (asked === undefined || asked.drawn.length + asked.read.length + asked.chunks.length === 0) return undefined;
    return asked;
  }
}

/** Copies the plain data of what a store contains, without the other properties of the store. */
export function plainStored(stored: Stored): Stored {
  const { hardState, configuration, snapshot, applied, used, firstIndex, lastIndex, lastTime } = stored;
  const { terms, firstPosition, endPosition } = stored;
  const log = { firstIndex, lastIndex, lastTime, terms: [...terms], firstPosition, endPosition };
  return { hardState, configuration, configurations: stored.configurations, snapshot, applied, used, ...log };
}
