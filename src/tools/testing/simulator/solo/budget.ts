import type { CompletedCommand } from "../workload.ts";

/** The work that a run may cause for each command of its length. The unit is a byte that is kept or restored. */
const WORK_PER_COMMAND = 2_000;
/** The work of a command for each byte of the state, which `apply` or the invariant may scan or copy. */
const WORK_PER_STATE_BYTE = 1 / 16;
/** The work of one read of `earlier`. It is high, since a workload may go on to scan what it has read. */
const WORK_PER_READ = 16;
/** Beyond this `forMs`, the default, the budget grows in proportion. */
const USUAL_FOR_MS = 60_000;
/** A run has at least this many commands, whatever they cost. */
const MIN_COMMANDS = 30;

/** Ends a long run by the work that it has caused. The work is counted and never timed, so that seeds repeat. */
export class Budget {
  #left: number;
  #commands = 0;
  /** The size of the last snapshot. */
  #stateBytes = 0;

  /**
   * @param length the number of commands that the run would have without a budget.
   * @param forMs see `SimulateOptions`.
   */
  constructor(length: number, forMs: number) {
    this.#left = length * WORK_PER_COMMAND * Math.max(1, forMs / USUAL_FOR_MS);
  }

  get isSpent(): boolean {
    return this.#left < 0 && this.#commands >= MIN_COMMANDS;
  }

  /** @param bytes the size of the call's input and outcome. */
  called(kind: "command" | "query", bytes: number): void {
    if (kind === "command") this.#commands++;
    this.#left -= bytes + this.#stateBytes * WORK_PER_STATE_BYTE;
  }

  restored(bytes: number): void {
    this.#stateBytes = bytes;
    this.#left -= bytes;
  }

  /** An item for `earlier`, each read of which counts. Unlike a proxy, it can be copied with `structuredClone`. */
  metered(item: { command: unknown; result: unknown }): CompletedCommand {
    const field = (name: keyof CompletedCommand): PropertyDescriptor => ({
      enumerable: true,
      configurable: true,
      get: () => {
        this.#left -= WORK_PER_READ;
        return item[name];
      },
      set: (value) => {
        item[name] = value;
      },
    });
    return Object.defineProperties({}, { command: field("command"), result: field("result") }) as CompletedCommand;
  }
}
