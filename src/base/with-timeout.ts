import { clearTimeout, setTimeout } from "../timers.ts";

/** Waits for the promise, or resolves with undefined after `timeoutMs`. The timer is removed in both cases. */
export async function withTimeout<Result>(promise: Promise<Result>, timeoutMs: number): Promise<Result | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<undefined>((resolve) => {
    timer = setTimeout(() => resolve(undefined), timeoutMs);
  });
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
