import { Configurations, scanConfigurations } from "./configurations.ts";
import type { HardState } from "./effects.ts";
import { ElectionBackoff } from "./election-backoff.ts";
import type { Configuration, ConfigurationEntry } from "./entry.ts";
import type { Log, LogReader, StoredLog } from "./log.ts";
import type { ResolvedRaftOptions } from "./options.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";
import type { ChunkReader, State } from "./state.ts";

/** The persistent state that a peer starts from, as loaded from its store. */
export interface Stored extends StoredLog {
  readonly hardState: HardState;
  /**
   * The configuration in the snapshot or, without one, in entry 1. That entry is the same in all logs of a cluster, so a
   * peer that is added later also begins with the cluster's first configuration, which does not list it.
   */
  readonly configuration: Configuration;
  /** The later configurations in the log, in order. If undefined, the log after the snapshot is read to find them. */
  readonly configurations?: readonly ConfigurationEntry[] | undefined;
  readonly snapshot: SnapshotInfo | undefined;
  /** The last entry that a durable state machine has applied. It is committed, and not past the end of the log. */
  readonly applied: { readonly index: number } | undefined;
  /** Whether an earlier incarnation used the store. If so, the peer grants no vote for the minimum election timeout. */
  readonly used: boolean;
  /** How many times the store has been opened. It is the default of the option `incarnation`. */
  readonly incarnation?: number | undefined;
}

/** What the algorithm reads from the store while it runs. */
export interface StoreReader {
  readonly read: LogReader;
  readonly readChunk: ChunkReader;
}

/** The state of a peer that has just started: a follower that knows only what was stored. */
export function initialState(
  options: ResolvedRaftOptions,
  stored: Stored,
  log: Log,
  readChunk: ChunkReader,
  now: number,
): State {
  const { snapshot, applied, configuration } = stored;
  const index = snapshot?.index ?? log.firstIndex;
  const { minStateIndex = 0 } = options;
  return {
    options,
    snapshot,
    readChunk,
    isBuilding: false,
    incoming: undefined,
    awaitedState: Math.max(snapshot?.index ?? 0, applied?.index ?? 0) < minStateIndex ? minStateIndex : 0,
    chunks: [],
    completed: undefined,
    restore: undefined,
    configurations: new Configurations(
      { index, configuration },
      stored.configurations ?? scanConfigurations(log, index),
    ),
    log,
    hardState: stored.hardState,
    hardStateChanged: false,
    clock: now,
    role: "follower",
    leader: undefined,
    leaderIncarnation: 0,
    // The first entry of every log is the same configuration, so it is committed from the beginning.
    commitIndex: Math.max(index, applied?.index ?? 0),
    durableIndex: stored.lastIndex,
    electionDeadline: now,
    backoff: new ElectionBackoff(options),
    lastLeaderContact: Number.NEGATIVE_INFINITY,
    noVoteBefore: stored.used && !options.coldStart ? now + options.electionMs[0] : Number.NEGATIVE_INFINITY,
    isQuiescent: false,
    granted: new Set(),
    isTransferee: false,
    resendVotesAt: 0,
    leadership: undefined,
    unforwarded: [],
    forwarded: [],
    nextToken: stored.used && options.incarnation === undefined ? undefined : (options.incarnation ?? 0) * 2 ** 32,
    isWaiting: false,
    hasReportedWaiting: false,
    incarnations: new Map(),
    before: [],
    after: [],
    reads: [],
    refusedReads: [],
  };
}
