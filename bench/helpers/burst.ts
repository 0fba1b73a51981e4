import { type MakeCall, runClients } from "../../src/tools/bench/harness/clients.ts";

// The clients of `closedLoop` without its timers and Node APIs, for loads that also run in workerd.

export interface Burst {
  readonly outstanding: number;
  readonly seconds: number;
}

export interface BurstResult {
  readonly calls: number;
  /** Calls a second. */
  readonly rate: number;
  readonly longestMs: number;
}

/** Runs clients for a fixed time, and counts all of their calls. Rejects as soon as a call does. */
export async function runBurst(call: MakeCall, { outstanding, seconds }: Burst): Promise<BurstResult> {
  const began = performance.now();
  let calls = 0;
  let longestMs = 0;
  await runClients(call, {
    outstanding,
    now: () => performance.now(),
    isOver: (now) => now >= began + seconds * 1_000,
    onDone(ms) {
      calls++;
      longestMs = Math.max(longestMs, ms);
    },
  });
  return { calls, rate: (calls / (performance.now() - began)) * 1_000, longestMs };
}
