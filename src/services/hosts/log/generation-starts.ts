import { RaftError } from "../../../base/errors/errors.ts";

/** How many generations are kept. A manifest or a report rarely concerns any but the last. */
const MAX_KEPT = 8;

/** The index of the last entry before a generation, which is also the index of that generation's snapshot. */
export interface GenerationStart {
  readonly generation: number;
  readonly index: number;
}

/**
 * Where the recent generations began on this host. Unlike digests, these are comparable between hosts that have applied
 * different batches, and tell which is wrong: a missed batch lowers every later index.
 */
export class GenerationStarts {
  #recent: readonly GenerationStart[] = [];

  get recent(): readonly GenerationStart[] {
    return this.#recent;
  }

  add({ generation, index }: GenerationStart): void {
    this.#recent = [...this.#recent, { generation, index }].slice(-MAX_KEPT);
  }

  /**
   * Whether this host has applied entries that another state lacks.
   * @param other names that state.
   * @throws RaftError `ERR_STORAGE_LOST` if it is this host that lacks entries, and must reload.
   */
  isAheadOf({ generation, index }: GenerationStart, other: string): boolean {
    const own = this.#recent.find((start) => start.generation === generation)?.index ?? index;
    if (own >= index) return own > index;
    throw new RaftError(
      "ERR_STORAGE_LOST",
      `this host lacks a part of the log: it has ${own} entries before revision ${generation}, but ${other} has ${index}`,
    );
  }
}
