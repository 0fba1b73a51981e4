import { forgetAbort, whenAborted } from "../../actors/shared/abort.ts";
import { Supervisor } from "../../actors/supervisor.ts";
import { clearInterval, setInterval } from "../../timers.ts";
import { refusal } from "../errors.ts";

/** How often the peers are looked at, in milliseconds. */
const LOOK_MS = 100;
/** A call times out after so many looks that found no peer at work: 5 s, like any other call. */
const MAX_IDLE_LOOKS = 50;

/** The options of a call to the cluster that only its signal ends. */
export interface PatientOptions {
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
}

/**
 * Makes a call whose work grows with the data. Its time does not run while a state machine is at work; one that is stuck is the
 * supervisor's concern.
 * @param cancelled ends the call too: the client has left, or its deadline has passed.
 * @throws EtcdError when the time is over; what the call throws.
 */
export async function patiently<Result>(
  supervisor: Supervisor,
  cancelled: AbortSignal | undefined,
  call: (options: PatientOptions) => Promise<Result>,
): Promise<Result> {
  cancelled?.throwIfAborted();
  const controller = new AbortController();
  const abort = () => controller.abort(cancelled?.reason);
  let idleLooks = 0;
  let wasWorking = false;
  const look = () => {
    // Short calls of other clients are seldom seen twice in a row.
    const isWorking = Supervisor.isWorking(supervisor);
    if (!(isWorking && wasWorking) && ++idleLooks >= MAX_IDLE_LOOKS) abort();
    wasWorking = isWorking;
  };
  const timer = setInterval(look, LOOK_MS).unref();
  whenAborted(cancelled, abort);
  try {
    return await call({ signal: controller.signal, timeoutMs: Number.POSITIVE_INFINITY });
  } catch (error) {
    throw idleLooks >= MAX_IDLE_LOOKS ? refusal("timeout") : error;
  } finally {
    clearInterval(timer);
    forgetAbort(cancelled, abort);
  }
}
