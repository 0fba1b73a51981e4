import { RaftError } from "../../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import type { Proposed, QueryOptions } from "../../../cluster/client/call-options.ts";
import { machineThrew } from "../../../cluster/client/machine-threw.ts";
import { parseOptions } from "../../../cluster/options/supervisor-options.ts";
import { type Applied, answerQuery, applyCommand } from "../../../machine/apply.ts";
import { decode, decodeResults, encode, encodeResults } from "../../../machine/codec/codec.ts";
import type { StateMachine } from "../../../machine/state-machine.ts";

/**
 * A session to an object store with one replica in this thread. Commands, queries, results and errors are
 * encoded as on their way to and from a peer, so what fails there fails here.
 */
export class LocalSession {
  readonly #ended = Promise.withResolvers<undefined>();
  /** Resolves after `stop`. */
  readonly ended = this.#ended.promise;
  readonly #store: Pick<StateMachine, "apply" | "query">;
  /** The engine of `open` has the default limit; see `withObjectStore`. */
  readonly #maxBytes = parseOptions({}).maxCommandBytes;
  readonly #wallNow: () => number;
  /** The queries that wait for the next command. */
  readonly #waiting = new Set<() => void>();
  #index = 0;
  #isStopped = false;

  constructor(store: Pick<StateMachine, "apply" | "query">, wallNow: () => number) {
    this.#store = store;
    this.#wallNow = wallNow;
  }

  /** @throws RaftError `ERR_INVALID_COMMAND`, `ERR_MACHINE_THREW`, `ERR_STOPPED` */
  async propose<Result>(command: unknown): Promise<Proposed<Result>> {
    const received = decode(encode(command, "command", this.#maxBytes));
    this.#checkRunning();
    const context = { index: ++this.#index, term: 1, time: this.#wallNow() };
    const applied = applyCommand(this.#store, received, context);
    this.#wakeAll();
    return { index: context.index, term: 1, result: delivered("propose", applied) as Result };
  }

  /**
   * A query waits for its `minIndex` without a timer, so it keeps no process alive.
   * @throws RaftError `ERR_INVALID_OPTION`, `ERR_ABORTED`, and as `propose` does.
   */
  async read<Answer>(query: unknown, options: QueryOptions = {}): Promise<{ answer: Answer; index: number }> {
    const { minIndex = 0, signal } = options;
    const received = decode(encode(query, "query", this.#maxBytes));
    while (this.#index < minIndex && !this.#isStopped && !signal?.aborted) await this.#nextCommand(signal);
    this.#checkRunning();
    if (signal?.aborted) throw new RaftError("ERR_ABORTED", "the call was aborted", { cause: signal.reason });
    return { answer: this.#answer(received) as Answer, index: this.#index };
  }

  /** See `Session.readNow`. */
  readNow(query: unknown): unknown {
    return this.#isStopped ? undefined : this.#answer(decode(encode(query, "query", this.#maxBytes)));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#wakeAll();
    this.#ended.resolve(undefined);
  }

  #answer(query: unknown): unknown {
    return delivered("linearizable", answerQuery(this.#store, query));
  }

  #nextCommand(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        this.#waiting.delete(wake);
        forgetAbort(signal, wake);
        resolve();
      };
      this.#waiting.add(wake);
      whenAborted(signal, wake);
    });
  }

  #wakeAll(): void {
    for (const wake of this.#waiting) wake();
  }

  #checkRunning(): void {
    if (this.#isStopped) throw new RaftError("ERR_STOPPED", "the objects in memory were stopped");
  }
}

/** A result as a client receives it. @throws RaftError `ERR_MACHINE_THREW` */
function delivered(kind: "propose" | "linearizable", applied: Applied): unknown {
  const { result, threw } = decodeResults(encodeResults([applied]))[0] as Applied;
  if (threw !== undefined) throw machineThrew(kind, threw);
  return result;
}
