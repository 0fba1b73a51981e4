import * as v from "valibot";
import { RaftError } from "../base/errors/errors.ts";
import { strictOptions } from "../base/options/option-names.ts";
import {
  BOOLEAN,
  FUNCTION,
  MILLISECONDS,
  NUMBER,
  numberThat,
  objectWith,
  optionType,
  required,
  STRING,
} from "../base/options/option-types.ts";
import type { Random } from "../base/random.ts";
import type { Batch } from "./entry.ts";
import type { PeerId } from "./message.ts";

/** The options of {@link Raft}. All durations are in milliseconds, on the clock that the caller uses for `now`. */
export interface RaftOptions {
  readonly id: PeerId;
  /** The interval between an idle leader's heartbeats. Several should fit into the minimum election timeout. */
  readonly heartbeatMs: number;
  /**
   * The minimum and maximum of the randomised election timeout (§5.2). The minimum is also how long a peer refuses to
   * vote after hearing from a leader.
   */
  readonly electionMs: readonly [number, number];
  /**
   * How many times the election timeout may double while peers stall and elections follow each other. It returns to
   * `electionMs` about 50 to 100 maximum election timeouts after the last stall. The refusal to vote and leases keep the
   * configured minimum. It should be the same for all peers, and the transport must carry `AppendEntries.backoff`.
   * Default 0: the timeout is fixed.
   */
  readonly maxElectionBackoff?: number | undefined;
  /** The maximum size of the entries in one AppendEntries, in bytes. A single larger entry is sent on its own. Default 1 MiB. */
  readonly maxMessageBytes?: number | undefined;
  /**
   * The maximum number of unacknowledged AppendEntries per follower. Together with `maxInflightBytes`, it bounds both
   * the queue to a slow follower and the time that a follower which is catching up can take from the others. Default 64.
   */
  readonly maxInflightMessages?: number | undefined;
  /** The maximum size of unacknowledged entries per follower, in bytes. Default 2 MiB. */
  readonly maxInflightBytes?: number | undefined;
  /**
   * How long the leader waits to piggyback a new commit index on another message before sending it on its own. Default: a
   * tenth of `heartbeatMs`.
   */
  readonly commitNewsMs?: number | undefined;
  /**
   * How long entries may be delayed for followers that are not needed for a majority. Those followers receive fewer,
   * larger messages, and write less often while a commit is waiting for the others' writes. Default 0: entries are sent
   * to all followers immediately.
   */
  readonly majorityFirstMs?: number | undefined;
  /**
   * Lets those entries, and the commit index, wait for the next heartbeat while commands follow one another closely: each
   * is committed within `majorityFirstMs`, and the next is proposed within `commitNewsMs` after that. The two delays apply
   * as usual once a follower lacks this many bytes or `snapshotTail` entries, or while clients wait at one. The caller
   * should use `Raft.setWaiting`, and the transport should carry `AppendEntriesReply.isWaiting`. Default 0: off.
   */
  readonly maxDeferredBytes?: number | undefined;
  /** The number of entries before a snapshot's index that stay in the log, for followers that are slightly behind. Default 1,000. */
  readonly snapshotTail?: number | undefined;
  /**
   * The maximum number of entries before a snapshot's index that a leader keeps for a live follower that still needs
   * them. Default 10,000.
   */
  readonly snapshotTailMax?: number | undefined;
  /**
   * Limits both tails to about this many bytes, or to the size of the snapshot if that is larger: a longer tail costs more to
   * send than the snapshot. After a snapshot with 0 chunks, live followers get eight times as much. Default: no limit.
   */
  readonly snapshotTailBytes?: number | undefined;
  /**
   * Shortens the tail of a snapshot with 0 chunks to the entries of its last this many milliseconds, but not below an eighth
   * of `snapshotTailBytes`. A leader does so only if all followers have the snapshot's entries. Default: no limit.
   */
  readonly streamedTailMs?: number | undefined;
  /** How many bytes of the most recent entries are kept in memory. Older entries are read from the store on demand. Default 16 MiB. */
  readonly cacheBytes?: number | undefined;
  /**
   * How long a leader may serve reads without contacting its followers, counted from the start of a round that a
   * majority has acknowledged (dissertation 6.4.1). Must not exceed the minimum election timeout, less the possible
   * clock drift over that time. Default 0: no leases.
   */
  readonly leaseMs?: number | undefined;
  /**
   * Enables quiescence: a leader that has been idle for the maximum election timeout sends a heartbeat only at this
   * interval, and its followers wait 1.5 times as long before their election timeout begins. It should be many election
   * timeouts, and the same for all peers. The caller must then use `Raft.wake`. Default 0: heartbeats never slow down.
   */
  readonly probeMs?: number | undefined;
  /**
   * Whether no peer has run since the machine or the app started. In that case there is no leader to wait for and no
   * lease to honour, so the peer grants votes and campaigns immediately. Default false.
   */
  readonly coldStart?: boolean | undefined;
  /**
   * A number that increases with every restart of this peer, so that replies to an earlier incarnation are ignored.
   * Default: that of the stored state. If a used store has none either, this peer refuses reads while it is a follower.
   */
  readonly incarnation?: number | undefined;
  /** The data of the no-op with which this peer begins each term that it leads. It is stored as UTF-8. Default: none. */
  readonly noopData?: string | undefined;
  /** The earliest time of that no-op, in wall-clock milliseconds. Default 0: it has the time of the previous entry. */
  readonly noopTime?: number | undefined;
  /**
   * If the stored state ends before this entry, it is stale: applying the log to it would not give the state of the other
   * peers. See `Raft.isStale`. At least one voter's state must not be stale. Default 0.
   */
  readonly minStateIndex?: number | undefined;
  readonly random: Random;
  /**
   * Called with each batch that the log evicts from memory, so that its buffer can be reused. Effects that the caller
   * has not processed yet may still refer to it.
   */
  readonly onEvicted?: ((batch: Batch) => void) | undefined;
}

/** The default limits, which suit threads on one machine. They rarely need changing. */
export const DEFAULT_LIMITS = {
  maxMessageBytes: 1 << 20,
  maxInflightMessages: 64,
  maxInflightBytes: 2 << 20,
  cacheBytes: 16 << 20,
} as const;

/** The number of entries between two snapshots that the runtime uses by default, and that the default tails suit. */
export const DEFAULT_SNAPSHOT_EVERY = 10_000;

/** The tails for a peer that takes a snapshot every so many entries. A tenth stays for followers that missed a few rounds. */
export function snapshotTails(snapshotEvery: number): { snapshotTail: number; snapshotTailMax: number } {
  return { snapshotTail: Math.floor(snapshotEvery * 0.1), snapshotTailMax: snapshotEvery };
}

/** How long a message that is not urgent may wait to piggyback on another. Short, yet it rarely has to be sent alone. */
export function piggybackMs(heartbeatMs: number): number {
  return heartbeatMs * 0.1;
}

/** {@link RaftOptions} with the defaults filled in. */
export interface ResolvedRaftOptions extends RaftOptions {
  readonly maxMessageBytes: number;
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  readonly cacheBytes: number;
  readonly commitNewsMs: number;
  readonly snapshotTail: number;
  readonly snapshotTailMax: number;
}

/**
 * Fills in the options that are missing or undefined.
 * @param incarnation that of the stored state, if it has one.
 * @throws RaftError `ERR_INVALID_OPTION` if an option is missing or invalid, or a lease could outlast the followers' refusal to vote.
 */
export function resolveOptions(options: RaftOptions, incarnation: number | undefined): ResolvedRaftOptions {
  RAFT_OPTIONS.check(options);
  const { heartbeatMs, electionMs, leaseMs = 0 } = options;
  if (leaseMs > electionMs[0]) {
    const problem = `expected at most electionMs[0], which is ${electionMs[0]}, got ${leaseMs}`;
    throw new RaftError("ERR_INVALID_OPTION", `Raft: leaseMs: ${problem}. A longer lease allows stale reads`);
  }
  const given = Object.entries({ ...options, incarnation: options.incarnation ?? incarnation });
  return {
    ...DEFAULT_LIMITS,
    ...snapshotTails(DEFAULT_SNAPSHOT_EVERY),
    commitNewsMs: piggybackMs(heartbeatMs),
    ...Object.fromEntries(given.filter(([, value]) => value !== undefined)),
  } as ResolvedRaftOptions;
}

const POSITIVE = numberThat((value) => value > 0, "a number above 0");
const RANGE = optionType(
  "[min, max] in milliseconds",
  (range) =>
    Array.isArray(range) &&
    range.length === 2 &&
    range.every((ms): boolean => v.is(NUMBER, ms)) &&
    range[0] <= range[1],
);

const TYPES = {
  id: required(v.string("the name of this peer")),
  heartbeatMs: required(MILLISECONDS),
  electionMs: required(RANGE),
  maxElectionBackoff: NUMBER,
  maxMessageBytes: NUMBER,
  maxInflightMessages: POSITIVE,
  maxInflightBytes: POSITIVE,
  commitNewsMs: NUMBER,
  majorityFirstMs: NUMBER,
  maxDeferredBytes: NUMBER,
  snapshotTail: NUMBER,
  snapshotTailMax: NUMBER,
  snapshotTailBytes: NUMBER,
  streamedTailMs: NUMBER,
  cacheBytes: NUMBER,
  leaseMs: NUMBER,
  probeMs: NUMBER,
  coldStart: BOOLEAN,
  incarnation: NUMBER,
  noopData: STRING,
  noopTime: NUMBER,
  minStateIndex: NUMBER,
  random: required(v.function("a function, such as seededRandom(1)")),
  onEvicted: FUNCTION,
};

/** The names and types of {@link RaftOptions}. */
export const RAFT_OPTIONS = strictOptions<RaftOptions>("Raft: ", TYPES);
/** The types of the constructor's other arguments. */
export const RAFT_ARGUMENTS = strictOptions("Raft: ", {
  stored: objectWith("a store's state, such as store.state", "hardState", "terms"),
  now: required(optionType("a time in milliseconds", Number.isFinite)),
});
