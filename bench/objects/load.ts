export interface Load {
  readonly outstanding: number;
  readonly seconds: number;
}

export interface LoadResult {
  readonly calls: number;
  /** Calls a second. */
  readonly rate: number;
  readonly longestMs: number;
}

/**
 * Runs a closed loop, and rejects as soon as a call does. It uses no timers and no Node APIs, since it also runs in
 * workerd, and since calls without I/O can starve timers.
 */
export async function runLoad(call: () => Promise<unknown>, { outstanding, seconds }: Load): Promise<LoadResult> {
  const began = performance.now();
  const end = began + seconds * 1_000;
  let calls = 0;
  let longestMs = 0;
  const caller = async () => {
    for (let from = performance.now(); from < end; calls++) {
      await call();
      const now = performance.now();
      longestMs = Math.max(longestMs, now - from);
      from = now;
    }
  };
  await Promise.all(Array.from({ length: outstanding }, caller));
  return { calls, rate: (calls / (performance.now() - began)) * 1_000, longestMs };
}
