// The clients of every closed loop. This file uses no timers and no Node APIs: it also runs in workerd, and calls without
// I/O can starve timers.

/** Makes one call for a client. `round` counts the calls of this client from 0. */
export type MakeCall = (client: number, round: number) => Promise<unknown>;

export interface Clients {
  readonly outstanding: number;
  /** Reads the clock, in milliseconds. */
  now(): number;
  /** Asked before each call. */
  isOver(now: number): boolean;
  onDone(latencyMs: number, client: number): void;
  /** The client continues when this resolves. Without it, the first failure rejects the run. */
  onFailure?(error: unknown, client: number): Promise<void>;
}

/** Runs `outstanding` clients, each making one call at a time. Resolves when the last call has completed. */
export async function runClients(call: MakeCall, clients: Clients): Promise<void> {
  const { outstanding, isOver, onDone, onFailure } = clients;
  const client = async (id: number): Promise<void> => {
    for (let round = 0, now = clients.now(); !isOver(now); round++) {
      const from = now;
      try {
        await call(id, round);
        now = clients.now();
        onDone(now - from, id);
      } catch (error) {
        if (onFailure === undefined) throw error;
        await onFailure(error, id);
        now = clients.now();
      }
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
