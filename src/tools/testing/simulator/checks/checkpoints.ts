import { Checkpoint, isStoringMachine } from "../../../../machine/state-field/checkpoint.ts";

/** What a check costs besides its bytes, in the time of so many bytes. */
const BYTES_PER_CHECK = 256;

/** How many bytes of state may be encoded at first, and how many more for each call. */
export interface Allowance {
  readonly initial: number;
  readonly perCall: number;
}

/** Takes checkpoints of a field `state` for as many calls as an allowance pays for. It reads no clock, so a seed repeats. */
export class Checkpoints {
  readonly #perCall: number;
  #left: number;

  constructor({ initial, perCall }: Allowance) {
    this.#left = initial;
    this.#perCall = perCall;
  }

  /** Undefined if this call goes unchecked, or if flotilla does not store the machine's state. */
  take(machine: object): Checkpoint | undefined {
    this.#left += this.#perCall;
    if (this.#left <= 0 || !isStoringMachine(machine)) return undefined;
    const checkpoint = Checkpoint.of(machine);
    this.#left -= BYTES_PER_CHECK + (checkpoint?.bytes ?? 0);
    return checkpoint;
  }
}
