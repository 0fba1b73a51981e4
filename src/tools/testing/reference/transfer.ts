import { mustRetire } from "./membership.ts";
import { demand } from "./rules.ts";
import type { Server } from "./server.ts";
import type { TimeoutNow } from "./trace.ts";

// Leadership transfer (dissertation 3.10).

/** A leader has accepted a request to transfer its leadership. A repeated request does not extend the deadline. */
export function beginTransfer({ id, role, leadership, electionMs }: Server, to: string | undefined, now: number): void {
  demand(leadership !== undefined, "transfer", () => `a ${role} begins a transfer`);
  if (to !== id) leadership.transferUntil ??= now + electionMs[0];
}

/** A peer has died. It may have been the target, so the leader may abort the transfer at once. */
export function permitGivingUp({ leadership }: Server): void {
  if (leadership?.transferUntil !== undefined) leadership.transferUntil = Number.NEGATIVE_INFINITY;
}

/** A leader appends an entry on request. Checks that no transfer is in progress, or that it may have been aborted. */
export function endTransfer({ leadership, clock }: Server): void {
  if (leadership?.transferUntil === undefined) return;
  demand(clock >= leadership.transferUntil, "transfer", () => "it appends an entry during a transfer");
  leadership.transferUntil = undefined;
}

/** Checks a TimeoutNow: a leader that transfers its leadership, retires or is stale sends it to a voter with its whole log. */
export function sendTimeoutNow(server: Server, to: string, { term }: TimeoutNow): void {
  const { leadership, log } = server;
  const isStale = Number.isFinite(server.awaitedState);
  demand(
    leadership?.term === term && (leadership.transferUntil !== undefined || mustRetire(server) || isStale),
    "transfer",
    () => `it sends TimeoutNow in term ${term}, but has no leadership to hand over`,
  );
  demand(
    log.configuration.voters.includes(to) && leadership.matchIndex.get(to) === log.lastIndex,
    "transfer",
    () => `it sends TimeoutNow to ${to}, which is no voter or is not known to have entry ${log.lastIndex}`,
  );
  leadership.hasSentTimeoutNow = true;
}
