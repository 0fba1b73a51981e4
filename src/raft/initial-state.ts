import { Fifo } from "../base/fifo.ts";
import type { HardState } from "./effects.ts";
import type { Configuration } from "./entry.ts";
import type { Log, LogReader, StoredLog } from "./log.ts";
import type { RaftOptions } from "./options.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";
import type { ChunkReader, State } from "./state.ts";

/** The persistent state that a peer starts from, as loaded from its store. */
export interface Stored extends StoredLog {
  readonly hardState: HardState;
  readonly configuration: Configuration;
  readonly snapshot: SnapshotInfo | undefined;
  /** The last entry that a durable state machine has applied. It is committed, and not past the end of the log. */
  readonly applied: { readonly index: number } | undefined;
  /** Whether an earlier incarnation used the store. If so, the peer grants no vote for the minimum election timeout. */
  readonly used: boolean;
}

/** What the algorithm reads from the store while it runs. */
export interface StoreReader {
  readonly read: LogReader;
  readonly readChunk: ChunkReader;
}

/** The state of a peer that has just started: a follower that knows only what was stored. */
export function initialState(
  options: RaftOptions,
  stored: Stored,
  log: Log,
  readChunk: ChunkReader,
  now: number,
): State {
  const { snapshot, applied } = stored;
  return {
    options,
    snapshot,
    readChunk,
    isBuilding: false,
    incoming: undefined,
    chunks: [],
    completed: undefined,
    restore: undefined,
    configuration: stored.configuration,
    log,
    hardState: stored.hardState,
    hardStateChanged: false,
    clock: now,
    role: "follower",
    leader: undefined,
    leaderIncarnation: 0,
    // The first entry of every log is the same configuration, so it is committed from the beginning.
    commitIndex: Math.max(snapshot?.index ?? log.firstIndex, applied?.index ?? 0),
    durableIndex: stored.lastIndex,
    electionDeadline: now,
    lastLeaderContact: Number.NEGATIVE_INFINITY,
    noVoteBefore: stored.used && !options.coldStart ? now + options.electionMs[0] : Number.NEGATIVE_INFINITY,
    granted: new Set(),
    resendVotesAt: 0,
    progress: new Map(),
    heartbeatAt: 0,
    deferredAt: Number.POSITIVE_INFINITY,
    round: 0,
    roundWanted: false,
    waitingReads: new Fifo(),
    roundTimes: [],
    unforwarded: [],
    forwarded: [],
    nextToken: (options.incarnation ?? 0) * 2 ** 32,
    incarnations: new Map(),
    before: [],
    after: [],
    reads: [],
    refusedReads: [],
  };
}
