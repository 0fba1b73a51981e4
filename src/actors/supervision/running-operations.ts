import { RaftError } from "../../base/errors/errors.ts";
import { type Limits, Operation } from "./operation.ts";

/** The operations of a supervisor's thread that are running or queued. All begin here, so that a stop ends them all. */
export class RunningOperations {
  readonly #operations = new Set<Operation>();
  readonly #stallMs: number;
  #stopped: RaftError | undefined;

  /** @param stallMs how long an operation usually waits without progress. */
  constructor(stallMs: number) {
    this.#stallMs = stallMs;
  }

  /** The error with which `stop` has ended the operations, if it was called. */
  get stopped(): RaftError | undefined {
    return this.#stopped;
  }

  /** Runs a procedure at once. After `stop`, its operation has ended before it begins. */
  run<Result>(
    name: string,
    limits: Limits,
    procedure: (operation: Operation) => Promise<Result>,
    stallMs = this.#stallMs,
  ): Promise<Result> {
    const operation = new Operation(name, limits, stallMs);
    if (this.#stopped !== undefined) operation.end(this.#stopped);
    this.#operations.add(operation);
    return procedure(operation).finally(() => {
      operation.close();
      this.#operations.delete(operation);
    });
  }

  /** Ends all operations with `ERR_STOPPED`, also later ones. */
  stop(): void {
    this.#stopped ??= new RaftError("ERR_STOPPED", "the supervisor was stopped", { outcome: "unknown" });
    for (const operation of this.#operations) operation.end(this.#stopped);
  }
}
