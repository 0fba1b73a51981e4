import { RaftError, type RaftErrorCode } from "../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import type { PeerId } from "../../raft/message.ts";
import { delay } from "../../timers.ts";
import type { QueryOptions } from "../client/call-options.ts";
import type { Restarts } from "../client/restarts.ts";
import type { Session } from "../client/session.ts";
import type { KeyValueChanges, KeyValueQuery } from "./map/key-value-types.ts";
import type { WatchProgress } from "./position.ts";

/** How long to wait for a peer's answer before choosing again whom to ask. */
const PEER_TIMEOUT_MS = 1_000;
/** The pause after an error. */
const RETRY_DELAY_MS = 20;
/** Once one peer lacks some of the changes, the others get this many rounds of queries for each of them. */
const MAX_MISSES = 5;

/** A query that reads no key, for the index of its answer. */
const NOTHING = { op: "changes", after: Number.MAX_SAFE_INTEGER } as const;

/** The errors that end a watch. It retries after any other. */
const FATAL_CODES: readonly RaftErrorCode[] = [
  "ERR_STOPPED",
  "ERR_MACHINE_THREW",
  "ERR_INVALID_COMMAND",
  "ERR_INVALID_OPTION",
  "ERR_UNKNOWN_PEER",
];

/** What a reader needs from its client. */
export interface ChangeSource {
  readonly session: Pick<Session, "read" | "peek" | "observe" | "lastSeen" | "writes" | "reachesLeader" | "generation">;
  /** The restarts of a host's replica. */
  readonly restarts?: Restarts | undefined;
  /** The peers that the watch may query now. */
  readonly via: () => readonly PeerId[];
  /** Waits before a retry. The signal is aborted when the watch ends. Default: in real time. */
  readonly pause?: (ms: number, signal: AbortSignal) => Promise<void>;
}

/** The changes that a query asks for. */
export type Wanted = Pick<Extract<KeyValueQuery, { op: "changes" }>, "key" | "prefix" | "smallValues">;

/** An answer that lacks no changes. */
export interface Found {
  readonly answer: KeyValueChanges;
  /** The progress after all its changes. */
  readonly end: WatchProgress;
  /** The latest log entry that the answer reflects. */
  readonly index: number;
}

/**
 * Sends the queries of a watch.
 *
 * It queries the leader for the next changes. If that is out of reach, hangs or lacks them, it queries all peers at
 * once, so that none that is stopped or partitioned delays it. Any peer may answer from its own state, since it has
 * applied only committed entries. Its answer says up to which entry the changes are complete, and the next query waits
 * at a peer until that peer has applied the following entry. So the watch neither misses nor repeats a change, whichever
 * peers answer.
 */
export class ChangeReader {
  readonly #source: ChangeSource;
  /** The app's signal, which ends the watch. */
  readonly #signal: AbortSignal | undefined;
  /** Aborted by `end`, or when the app's signal is aborted during a wait. */
  readonly #ended = new AbortController();
  /** A deploy of a test cluster ends the watch, also between two of its queries. */
  #generation: Session["generation"];
  /** `Restarts.count` when the watch's progress was last known to be in the log. */
  #checkedAt = 0;
  #isFork = false;

  constructor(source: ChangeSource, signal: AbortSignal | undefined) {
    this.#source = source;
    this.#signal = signal;
    this.#generation = source.session.generation;
  }

  /** Ends the watch. It is a property and not a method because it also serves as a listener. */
  readonly end = (): void => this.#ended.abort();

  get session(): ChangeSource["session"] {
    return this.#source.session;
  }

  get isOver(): boolean {
    return this.#ended.signal.aborted || this.#signal?.aborted === true;
  }

  /** Calls `callback` when the watch ends. Returns a function that undoes this. */
  whenOver(callback: () => void): () => void {
    whenAborted(this.#signal, this.end);
    whenAborted(this.#ended.signal, callback);
    return () => {
      forgetAbort(this.#signal, this.end);
      forgetAbort(this.#ended.signal, callback);
    };
  }

  /** Notes that the watch's progress is in the log as it is now. */
  markChecked(): void {
    this.#checkedAt = this.#source.restarts?.count ?? 0;
  }

  /**
   * A reader of the same log that ends on its own, to read for several watches. Its `find` resolves with undefined as
   * soon as a peer lacks changes or a host's replica has restarted, since what follows depends on each watch's progress.
   * It may outlive this watch, so its answers do not advance the session.
   */
  fork(): ChangeReader {
    const fork = new ChangeReader(this.#source, undefined);
    fork.#generation = this.#generation;
    fork.#checkedAt = this.#checkedAt;
    fork.#isFork = true;
    return fork;
  }

  /** Whether no deploy and no restart of a host's replica separates the two, so that their progress is comparable. */
  hasSameLog(other: ChangeReader): boolean {
    return this.#generation === other.#generation && this.#checkedAt === other.#checkedAt;
  }

  /** Like {@link present}, but before the writes that this process sends meanwhile, which may overtake the query. */
  async start(): Promise<WatchProgress | undefined> {
    const writes = this.#source.session.writes.follow();
    try {
      const present = await this.present();
      while (present !== undefined && !this.isOver) {
        const after = writes.before(present.after);
        if (after !== undefined) return { after, told: 0 };
        await this.#pause(this.#ended.signal);
      }
      return undefined;
    } finally {
      writes.end();
    }
  }

  /** The progress after all entries that are committed now; undefined if the watch has ended. */
  async present(): Promise<WatchProgress | undefined> {
    while (!this.isOver) {
      const found = await this.#query(NOTHING, {});
      if (typeof found === "object") return { after: found.index, told: 0 };
    }
    return undefined;
  }

  /**
   * Checks that the cluster has reached this index. A watch returns only committed changes, so an index that the
   * cluster has not reached was saved from another cluster. A watch that waited for it would miss all changes before
   * it. A peer that has not applied the entry may merely be lagging, so the leader's answer decides.
   * @throws RaftError `ERR_UNKNOWN_POSITION`
   */
  async checkReached(index: number): Promise<void> {
    const { session, restarts } = this.#source;
    // On a host, what the session has seen may have been lost since.
    if (restarts === undefined && index <= session.lastSeen) return;
    for (let attempt = 0; !this.isOver; attempt++) {
      const via = this.#source.via();
      const peer = via[attempt % via.length];
      if (peer === undefined) return;
      // The first attempt goes to any peer that is running.
      const applied = await this.#query(NOTHING, {
        timeoutMs: PEER_TIMEOUT_MS,
        via: attempt === 0 ? via : [peer],
        consistency: "local",
      });
      if (typeof applied === "object" && applied.index >= index) return;
      const committed = await this.#query(NOTHING, { timeoutMs: PEER_TIMEOUT_MS });
      if (typeof committed !== "object") continue;
      if (committed.index >= index) return;
      throw unknownPosition(
        `this cluster has not reached entry ${index}, its latest is ${committed.index}: the index belongs to another cluster`,
      );
    }
  }

  /**
   * Checks that a host's replica still had this entry after each of its restarts. Otherwise the watch would miss the
   * changes that replace the lost ones.
   * @param isAnswered whether the last query was answered. Only an answer reveals a restart.
   * @throws RaftError `ERR_UNKNOWN_POSITION`
   */
  async #checkKept(index: number, isAnswered: boolean): Promise<void> {
    const { restarts } = this.#source;
    if (restarts === undefined) return;
    if (!isAnswered) await this.#query(NOTHING, { timeoutMs: PEER_TIMEOUT_MS, consistency: "local" });
    const kept = restarts.keptSince(this.#checkedAt);
    this.#checkedAt = restarts.count;
    if (kept >= index || this.isOver) return;
    // After this error the app starts over from the client's position, which must refer to the restored log.
    if ((await this.present()) === undefined) return;
    throw unknownPosition(
      `entry ${index} is lost: etcd was restored from a backup, and the log went back to entry ${kept}`,
    );
  }

  /**
   * Waits for an answer with the changes after the given progress. Resolves with undefined if the watch has ended.
   * @throws RaftError `ERR_COMPACTED` if no reachable peer has all of these changes.
   */
  async find({ after, told }: WatchProgress, wanted: Wanted): Promise<Found | undefined> {
    const checkedAt = this.#checkedAt;
    /** The peers that lack some of the changes, with the first index from which each has them all. */
    const lacking = new Map<PeerId, number>();
    const query = { op: "changes", after, told, ...wanted } as const;
    const race = new AbortController();
    const endRace = () => race.abort();
    whenAborted(this.#ended.signal, endRace);
    try {
      let misses = 0;
      let leaderLacks = false;
      while (!this.isOver) {
        const peers = this.#source.via().filter((peer) => !lacking.has(peer));
        // A peer that does not answer now may have the changes, so it is retried several times.
        if (lacking.size > 0 && (peers.length === 0 || misses >= MAX_MISSES * peers.length))
          throw compacted(after, Math.min(...lacking.values()));
        const asked = this.#source.session.reachesLeader && !leaderLacks ? [undefined] : peers;
        if (asked.length === 0) return undefined;
        const wait = { timeoutMs: PEER_TIMEOUT_MS, minIndex: after + 1, consistency: "local" } as const;
        let complete: Found | undefined;
        const ask = async (peer: PeerId | undefined) => {
          const found = await this.#query<KeyValueChanges>(query, peer ? { ...wait, via: [peer] } : wait, race.signal);
          if (typeof found !== "object") return found;
          const { answer, index } = found;
          const end = { after: answer.upTo ?? Math.max(after, index), told: answer.told ?? 0 };
          if (answer.firstIndex <= after + 1) complete = { answer, end, index };
          else if (peer === undefined) leaderLacks = true;
          else lacking.set(peer, answer.firstIndex);
          if (complete !== undefined && asked.length > 1) endRace();
          return undefined;
        };
        const codes = await Promise.all(asked.map(ask));
        await this.#checkKept(told === 0 ? after : after + 1, codes.includes(undefined));
        const isInTrouble = this.#checkedAt !== checkedAt || (complete === undefined && lacking.size > 0);
        if (isInTrouble && this.#isFork) return undefined;
        if (complete !== undefined) return complete;
        if (lacking.size > 0 && !codes.includes("ERR_OVERLOADED")) misses++;
      }
      return undefined;
    } finally {
      forgetAbort(this.#ended.signal, endRace);
    }
  }

  /**
   * Sends a query. Resolves with the error code if the query should be retried, or if the watch has ended.
   * @param cancel must be aborted when the watch ends.
   * @throws the errors of {@link FATAL_CODES}, and any error that is not a RaftError.
   */
  async #query<Answer>(query: KeyValueQuery, options: QueryOptions, cancel = this.#ended.signal) {
    const signal = this.#signal;
    // Concurrent queries need a listener each.
    const end = () => this.end();
    whenAborted(signal, end);
    try {
      if (this.#generation.endReason !== undefined) throw this.#generation.endReason;
      return await this.session[this.#isFork ? "peek" : "read"]<Answer>(query, { ...options, signal: cancel });
    } catch (error) {
      if (!(error instanceof RaftError) || (!this.isOver && FATAL_CODES.includes(error.code))) throw error;
      if (!this.isOver && !cancel.aborted) await this.#pause(cancel);
      return error.code;
    } finally {
      forgetAbort(signal, end);
    }
  }

  #pause(signal: AbortSignal): Promise<void> {
    return this.#source.pause?.(RETRY_DELAY_MS, signal) ?? delay(RETRY_DELAY_MS);
  }
}

/** The error for an `after` that is not in this cluster's log. */
export function unknownPosition(message: string): RaftError {
  return new RaftError("ERR_UNKNOWN_POSITION", `after: ${message}`);
}

function compacted(after: number, firstIndex: number): RaftError {
  const message = `the changes after entry ${after} are no longer kept; the earliest retained entry is ${firstIndex}`;
  return new RaftError("ERR_COMPACTED", message, { firstIndex });
}
