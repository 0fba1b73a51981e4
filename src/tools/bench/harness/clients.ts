// The clients of every closed loop. This file uses no timers and no Node APIs: it also runs in workerd, and calls without
// I/O can starve timers.

/** Makes one call. `count` numbers the calls of all clients from 0. */
export type MakeCall = (count: number, client: number) => Promise<unknown>;

export interface Clients {
  readonly outstanding: number;
  /** Reads the clock, in milliseconds. */
  now(): number;
  /** Asked before each call. */
  isOver(now: number): boolean;
  onDone(latencyMs: number, client: number): void;
  /** The client continues when this resolves. Without it, the first failure rejects the run. */
  onFailure?(error: unknown, client: number, latencyMs: number): Promise<void>;
  /** Asked after each call, with its start and end. The client waits for a promise that this returns. */
  pause?(from: number, now: number): Promise<void> | undefined;
}

/** Runs `outstanding` clients, each making one call at a time. Resolves when the last call has completed. */
export async function runClients(call: (...args: Parameters<MakeCall>) => unknown, clients: Clients): Promise<void> {
  const { outstanding, isOver, onDone, onFailure, pause } = clients;
  let count = 0;
  const client = async (id: number): Promise<void> => {
    for (let now = clients.now(); !isOver(now);) {
      const from = now;
      try {
        await call(count++, id);
        now = clients.now();
        onDone(now - from, id);
      } catch (error) {
        if (onFailure === undefined) throw error;
        await onFailure(error, id, clients.now() - from);
        now = clients.now();
      }
      const paused = pause?.(from, now);
      if (paused === undefined) continue;
      await paused;
      now = clients.now();
    }
  };
  await Promise.all(Array.from({ length: outstanding }, (_, id) => client(id)));
}

/** Makes one call for each index below `count`, with at most `outstanding` in flight. */
export function forEachIndex(
  count: number,
  outstanding: number,
  call: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  return runClients(() => call(next++), { outstanding, now: () => 0, isOver: () => next >= count, onDone() {} });
}
