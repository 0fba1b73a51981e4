import { RaftError } from "../../../base/errors/errors.ts";
import { FUNCTION } from "../../../base/options/option-types.ts";
import { dropPromise, isThenable } from "../../../machine/contract/promises.ts";
import { Overlay } from "../../../machine/overlay.ts";
import type { StateRange, StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { checkArgument } from "../arguments.ts";

/**
 * The state of a durable state machine in memory, for unit tests. It begins empty, and encodes, orders and rolls back with
 * the code of a peer's state. Pass it to `query` and `opened`, and call `apply` and `migrate` within
 * {@link MemoryState.change}. Clocks and random numbers stay real.
 */
export class MemoryState implements StateReader {
  /** Nothing is ever written back, so the overlay holds the whole state. */
  readonly #overlay = new Overlay({ get: () => undefined, page: () => [] });
  #isChanging = false;

  /** See {@link StateReader.get}. */
  readonly get: (key: string) => unknown = this.#overlay.reader.get;

  /** See {@link StateReader.entries}. */
  readonly entries: (range?: StateRange) => Iterable<readonly [key: string, value: unknown]> =
    this.#overlay.reader.entries;

  /**
   * Runs `write` as a peer runs one command: if it throws or returns a promise, all that it has written is undone.
   * @param write gets a writer whose `put` and `delete` throw after the call.
   * @returns what `write` returns.
   * @throws what `write` throws; TypeError if it returns a promise; RaftError `ERR_INVALID_OPTION` if it is no function,
   * or within another change.
   */
  change<Result>(write: (state: StateWriter) => Result): Result {
    checkArgument("change: write", write, FUNCTION);
    if (this.#isChanging) {
      throw new RaftError("ERR_INVALID_OPTION", "change was called within another change; use the writer of that one");
    }
    this.#isChanging = true;
    try {
      const result = this.#overlay.change(write, (returned) => !isThenable(returned));
      if (dropPromise(result)) throw new TypeError("the function of change returned a promise: it must be synchronous");
      return result;
    } finally {
      this.#isChanging = false;
    }
  }

  /** @internal For code without types that passes this state to `apply`, where nothing could undo its writes. */
  protected readonly put = refuseWrite;

  /** @internal See `put`. */
  protected readonly delete = refuseWrite;
}

function refuseWrite(): never {
  const example = "state.change((writer) => machine.apply(command, context, writer))";
  throw new TypeError(`a MemoryState is read-only, except for the writer of a change, as in ${example}`);
}
