import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import type { Control } from "../../cluster/threads/control.ts";
import type { CallLimits, SupervisorApi } from "../supervision/supervisor-thread.ts";

/** Calls procedures of the supervisor's thread that take a signal. A signal cannot be sent, so the calls are numbered. */
export class AbortableCalls {
  readonly #thread: Control<SupervisorApi>;
  #count = 0;

  constructor(thread: Control<SupervisorApi>) {
    this.#thread = thread;
  }

  /** @param signal must not be aborted yet. */
  async call<Result>(
    timeoutMs: number | undefined,
    signal: AbortSignal | undefined,
    procedure: (thread: Control<SupervisorApi>, limits: CallLimits) => Promise<Result>,
  ): Promise<Result> {
    const call = ++this.#count;
    const abort = () => void this.#thread.call("abort", call).catch(() => {});
    whenAborted(signal, abort);
    try {
      return await procedure(this.#thread, { call, timeoutMs });
    } finally {
      forgetAbort(signal, abort);
    }
  }
}
