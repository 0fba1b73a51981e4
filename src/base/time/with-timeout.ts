import { type Clock, NODE_CLOCK } from "./clock.ts";

/** Waits for the promise, or resolves with undefined after `timeoutMs`. The timer is removed in both cases. */
export async function withTimeout<Result>(
  promise: Promise<Result>,
  timeoutMs: number,
  clock: Clock = NODE_CLOCK,
): Promise<Result | undefined> {
  let cancel = () => {};
  const timeout = new Promise<undefined>((resolve) => {
    cancel = clock.after(timeoutMs, () => resolve(undefined));
  });
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    cancel();
  }
}
