// Faults that last for a whole run may leave its cluster without a leader, and its calls waiting for their timeouts.
import { RaftError } from "../../../base/errors/errors.ts";
import type { AnySupervisor } from "./any-cluster.ts";
import { Unmeasurable } from "./bench.ts";
import { clockOf, wait } from "./clock.ts";

/** At least ten elections with the default timeouts. */
const MAX_LEADERLESS_MS = 3_000;
const POLL_MS = 250;

function isTimeout(error: unknown): boolean {
  return error instanceof RaftError && error.code === "ERR_TIMEOUT";
}

/** Whether a short wait finds no leader. False if the cluster cannot tell, or has stopped. It never rejects. */
export function lacksLeader(cluster: Partial<AnySupervisor> | undefined, signal: AbortSignal): Promise<boolean> {
  return Promise.try(() => cluster?.leader?.({ signal, timeoutMs: POLL_MS })).then(() => false, isTimeout);
}

/** Waits for a leader. @throws Unmeasurable if none is elected within a few seconds. */
export async function requireLeader(supervisor: AnySupervisor, signal: AbortSignal): Promise<void> {
  try {
    await supervisor.leader({ signal, timeoutMs: MAX_LEADERLESS_MS });
  } catch (error) {
    if (!isTimeout(error)) throw error;
    const advice = "Use a lower --drop, --delay-ms or --disk-ms";
    throw new Unmeasurable(
      `these faults left the cluster with no leader for ${MAX_LEADERLESS_MS / 1_000} s. ${advice}`,
    );
  }
}

/**
 * Runs a measurement with a signal that also aborts, with the error of {@link requireLeader}, if the faults leave no
 * leader. A cluster without faults is not watched: there, a busy machine must not end the run.
 */
export async function whileLed<Result>(
  outer: AbortSignal,
  supervisor: AnySupervisor,
  hasFaults: boolean,
  measure: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  if (!hasFaults) return measure(outer);
  const ending = new AbortController();
  const signal = AbortSignal.any([outer, ending.signal]);
  const watch = async () => {
    for (;;) {
      await requireLeader(supervisor, signal);
      await wait(clockOf(supervisor), POLL_MS, signal);
    }
  };
  const watching = watch().catch((error: unknown) => ending.abort(error));
  try {
    const result = await measure(signal);
    // The signal may have ended the last calls after the loop's measurement.
    signal.throwIfAborted();
    return result;
  } finally {
    ending.abort();
    await watching;
  }
}
