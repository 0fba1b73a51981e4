import { RaftError } from "../../../base/errors/errors.ts";
import type { ArchiveRequest } from "../../../cluster/client/archived.ts";
import { DEFAULT_OPTIONS } from "../../../cluster/client/call.ts";
import { restated, verdict } from "../../../cluster/client/call-errors.ts";
import type { WaitOptions } from "../../../cluster/client/call-options.ts";
import { performance } from "../../../timers.ts";

/** The limits of the call or query whose outcome is held. */
type Limits = Pick<WaitOptions, "signal" | "timeoutMs">;

/**
 * Implements `archive.wait`: holds back what would leave the process until a restore would contain the state that it
 * reflects.
 *
 * Invariant: each wait begins after that state was read. The state is then committed, so the request to the archiver
 * covers it.
 */
export class ArchiveGate {
  /** Whether results, queries and subscriptions wait, and not only workers and consumers. */
  readonly holdsOutput: boolean;
  readonly #archived: (request: ArchiveRequest) => Promise<void>;
  /** The request that the outcomes of one batch share, until it is sent. */
  #shared: Promise<void> | undefined;

  constructor(holdsOutput: boolean, archived: (request: ArchiveRequest) => Promise<void>) {
    this.holdsOutput = holdsOutput;
    this.#archived = archived;
  }

  /**
   * Waits without a limit before work is handed out. It also looks for a takeover, so that a replaced app does not start
   * the work of its successor.
   * @throws RaftError as `Supervisor.archived` does.
   */
  beforeWork(signal: AbortSignal): Promise<void> {
    return this.#archived({ timeoutMs: Number.POSITIVE_INFINITY, signal });
  }

  /**
   * Waits before an outcome is released, if outcomes wait.
   * @param elapsedMs how much of `timeoutMs` the call has used.
   * @param isWrite whether the call may have changed the state, so that a failed wait leaves its outcome unknown.
   * @throws RaftError `ERR_UNKNOWN_OUTCOME` for a write; otherwise as `Supervisor.archived` does.
   */
  async beforeOutput({ signal, timeoutMs }: Limits, elapsedMs = 0, isWrite = false): Promise<void> {
    if (!this.holdsOutput) return;
    const limitMs = timeoutMs ?? DEFAULT_OPTIONS.timeoutMs;
    const request = {
      timeoutMs: Math.max(0, Math.ceil(limitMs - (timeoutMs === undefined ? 0 : elapsedMs))),
      onlyIfBehind: true,
    };
    // The request is sent in a microtask, so that the other outcomes of a batch can join it.
    const send = () => this.#archived(signal === undefined ? request : { ...request, signal });
    const isShared = signal === undefined && timeoutMs === undefined;
    try {
      await (isShared ? this.#share(send) : Promise.resolve().then(send));
    } catch (error) {
      throw verdict(isWrite, restated(error as RaftError, limitMs));
    }
  }

  #share(send: () => Promise<void>): Promise<void> {
    this.#shared ??= Promise.resolve().then(() => {
      this.#shared = undefined;
      return send();
    });
    return this.#shared;
  }
}

/**
 * Runs a query or a command for the app, and holds its outcome at the gate. A failure of the cluster is not held, since it
 * reveals no state.
 * @throws what `request` throws; as `ArchiveGate.beforeOutput` does.
 */
export function gated<Result>(
  { gate }: { readonly gate?: ArchiveGate | undefined },
  limits: Limits,
  request: () => Promise<Result>,
  isWrite = false,
): Promise<Result> {
  if (!gate?.holdsOutput) return request();
  const began = performance.now();
  const pass = () => gate.beforeOutput(limits, performance.now() - began, isWrite);
  return request().then(
    (result) => pass().then(() => result),
    async (error: unknown) => {
      if (!(error instanceof RaftError) || error.code === "ERR_INDEX_UNAVAILABLE") await pass();
      throw error;
    },
  );
}
