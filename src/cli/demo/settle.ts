import type { Supervisor } from "../../actors/app/supervisor.ts";
import type { PeerStatus } from "../../actors/shared/status-table.ts";
import { delay } from "../../timers.ts";
import { type History, keysOf } from "./attempts.ts";
import type { FinalPeer } from "./verdict.ts";

const MAX_WAIT_MS = 60_000;
const POLL_MS = 20;

/**
 * Waits until all peers are up and have applied the whole log of the leader, and no repair is in progress.
 * @throws Error when that takes longer than a minute; the signal's reason when it is aborted.
 */
export async function untilAllAreEqual(
  supervisor: Supervisor,
  isRepairing: () => boolean,
  signal: AbortSignal,
): Promise<void> {
  const deadline = Date.now() + MAX_WAIT_MS;
  for (;;) {
    const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status()));
    if (areEqual(statuses) && !isRepairing()) return;
    if (Date.now() > deadline)
      throw new Error(`the peers did not converge within ${MAX_WAIT_MS / 1000} s: ${summary(statuses)}`);
    await delay(POLL_MS, undefined, { signal });
  }
}

function areEqual(statuses: readonly PeerStatus[]): boolean {
  const leader = statuses.find(({ role }) => role === "leader");
  if (leader === undefined) return false;
  return statuses.every(({ state, currentTerm, lastIndex, lastApplied }) => {
    const hasAll = lastIndex === leader.lastIndex && lastApplied === leader.lastIndex;
    return state === "up" && currentTerm === leader.currentTerm && hasAll;
  });
}

function summary(statuses: readonly PeerStatus[]): string {
  return statuses
    .map(({ id, state, role, currentTerm, lastIndex, lastApplied }) => {
      return `${id} ${state}, ${role} in term ${currentTerm}, applied ${lastApplied} of ${lastIndex}`;
    })
    .join("; ");
}

/** Queries each peer's local state, not the leader's. */
export function finalPeers(supervisor: Supervisor): Promise<FinalPeer[]> {
  return Promise.all(
    supervisor.peers.map(async (peer) => {
      const digest = await peer.query<string>({ op: "digest" }, { consistency: "local" });
      const { id, lastApplied } = await peer.status();
      return { id, lastApplied, digest };
    }),
  );
}

/** Reads all keys that the clients may have written to. */
export async function valuesOf(supervisor: Supervisor, histories: readonly History[], signal: AbortSignal) {
  const values = new Map<string, unknown>();
  for (const key of histories.flatMap(keysOf)) values.set(key, await supervisor.query({ op: "get", key }, { signal }));
  return values;
}
