import { Supervisor } from "../../../actors/app/supervisor.ts";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { clearInterval, setInterval } from "../../../timers.ts";
import { refusal } from "../errors.ts";

/** How often the peers are polled, in milliseconds. */
const POLL_MS = 100;
/** A call times out after this many polls that found no peer busy: 5 s, like any other call. */
const MAX_IDLE_POLLS = 50;

/** The options of a cluster call that only its signal can end. */
export interface UntimedOptions {
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
}

/**
 * Makes a call whose work grows with the data. Its timeout is suspended while a state machine is busy; a stuck one is
 * the supervisor's concern.
 * @param cancelled also ends the call: the client has disconnected, or its deadline has passed.
 * @throws EtcdError on timeout; whatever the call throws.
 */
export async function withIdleTimeout<Result>(
  supervisor: Supervisor,
  cancelled: AbortSignal | undefined,
  call: (options: UntimedOptions) => Promise<Result>,
): Promise<Result> {
  cancelled?.throwIfAborted();
  const controller = new AbortController();
  const abort = () => controller.abort(cancelled?.reason);
  let idlePolls = 0;
  let wasWorking = false;
  const poll = () => {
    // Other clients' short calls are rarely seen in two consecutive polls.
    const isWorking = Supervisor.isWorking(supervisor);
    if (!(isWorking && wasWorking) && ++idlePolls >= MAX_IDLE_POLLS) abort();
    wasWorking = isWorking;
  };
  const timer = setInterval(poll, POLL_MS).unref();
  whenAborted(cancelled, abort);
  try {
    return await call({ signal: controller.signal, timeoutMs: Number.POSITIVE_INFINITY });
  } catch (error) {
    throw idlePolls >= MAX_IDLE_POLLS ? refusal("timeout") : error;
  } finally {
    clearInterval(timer);
    forgetAbort(cancelled, abort);
  }
}
