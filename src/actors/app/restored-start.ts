import { type Clock, NODE_CLOCK, sleep } from "../../base/time/clock.ts";
import { logText } from "../../cluster/monitoring/logger.ts";
import type { ParsedOptions } from "../../cluster/options/supervisor-options.ts";
import type { MachineCalls } from "../../cluster/threads/machine-calls.ts";
import type { PeerId } from "../../raft/message.ts";
import { isQuorum } from "../../raft/quorum.ts";
import type { PeerStatus } from "../shared/status-table.ts";

const POLL_MS = 5;
const LOG_EVERY_MS = 3_000;
/** How long the peers may apply nothing new, in addition to the `stuckMs` of one command. */
const STALL_MS = 30_000;

type Status = Pick<PeerStatus, "id" | "state" | "role" | "lastApplied">;

/** A starting cluster, as the app's thread sees it. */
export interface StartingCluster {
  readonly directory: { readonly former: readonly { readonly lastIndex: number }[] };
  readonly peers: readonly { readonly id: PeerId }[];
  readonly configuration: { readonly voters: readonly PeerId[] };
  readonly client: { readonly isStopped: boolean };
  status(id: PeerId): Status;
  callsOf(id: PeerId): Pick<MachineCalls, "current" | "parts">;
}

type Options = Pick<ParsedOptions, "logger" | "restart" | "stuckMs">;

/**
 * Extends the start of a restored cluster until the restored entries are applied, and logs its progress. Their number
 * has no bound, so no timeout of a first call could cover them. Later starts find them applied, and do not wait.
 *
 * The wait adds no failure: if the peers stall or fail it ends, and the first calls fail as they would at any time.
 * @param started resolves when a majority of the voters is up.
 * @throws what `started` rejects with.
 */
export async function awaitRestoredLog(
  started: Promise<void>,
  cluster: StartingCluster,
  options: Options,
  clock: Clock = NODE_CLOCK,
): Promise<void> {
  const end = cluster.directory.former.at(-1)?.lastIndex;
  if (end === undefined) return started;
  const { logger } = options;
  const report = () => {
    if (logger === undefined) return;
    const peers = cluster.peers.map(({ id }) => `${id} ${describePeer(cluster, id, end)}`);
    logText(logger, "info", `starting the restored cluster: ${peers.join("; ")}`);
    cancel = clock.after(LOG_EVERY_MS, report);
  };
  let cancel = clock.after(LOG_EVERY_MS, report);
  try {
    await started;
    await replay(cluster, end, options, clock);
  } finally {
    cancel();
  }
}

/** Resolves when the leader and a majority have applied the entry `end`, or when they cannot be expected to. */
async function replay(cluster: StartingCluster, end: number, { restart, stuckMs }: Options, clock: Clock) {
  /** The last entry that each peer has ever applied. One that crashes and repeats its work makes no progress. */
  const reached = new Map<PeerId, number>();
  const lostStates = ["given-up", "wedged", ...(restart === false ? ["down"] : [])];
  // Polls are counted instead of time, since the process may be suspended.
  for (let idlePolls = 0; idlePolls * POLL_MS < STALL_MS + stuckMs && !cluster.client.isStopped; idlePolls++) {
    const statuses = cluster.peers.map(({ id }) => cluster.status(id));
    const isMajority = (holds: (status: Status) => boolean) =>
      isQuorum(cluster.configuration.voters, (id) => statuses.some((status) => status.id === id && holds(status)));
    const isLeaderBehind = statuses.some(({ role, lastApplied }) => role === "leader" && lastApplied < end);
    if (!isLeaderBehind && isMajority(({ lastApplied }) => lastApplied >= end)) return;
    if (!isMajority(({ state }) => !lostStates.includes(state))) return;
    for (const { id, lastApplied } of statuses) {
      if (lastApplied <= (reached.get(id) ?? 0)) continue;
      reached.set(id, lastApplied);
      idlePolls = 0;
    }
    await sleep(clock, POLL_MS);
  }
}

function describePeer(cluster: StartingCluster, id: PeerId, end: number): string {
  const { state, lastApplied } = cluster.status(id);
  if (state === "up") return `has applied ${Math.min(lastApplied, end)} of ${end} entries`;
  if (state !== "down") return "has failed";
  const { current, parts } = cluster.callsOf(id);
  return current.call === "restore" ? `has loaded ${parts} parts of its state` : "is not up yet";
}
