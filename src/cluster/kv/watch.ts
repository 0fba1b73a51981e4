import { inspect } from "node:util";
import * as v from "valibot";
import { forgetAbort, whenAborted } from "../../base/abort.ts";
import { RaftError, type RaftErrorCode } from "../../base/errors.ts";
import { interruptible } from "../../base/interruptible.ts";
import { strictOptions } from "../../base/option-names.ts";
import { integerIn, SIGNAL, STRING } from "../../base/option-types.ts";
import type { PeerId } from "../../raft/message.ts";
import { delay } from "../../timers.ts";
import type { QueryOptions } from "../client/call-options.ts";
import type { Restarts } from "../client/restarts.ts";
import type { Session } from "../client/session.ts";
import type { KeyValueChange, KeyValueChanges, KeyValueQuery } from "./map/key-value-types.ts";
import { type Positions, placeWithin, type WatchProgress } from "./position.ts";
import type { StoppedWatches } from "./stopped-watches.ts";

const INDEX = integerIn(0, Number.MAX_SAFE_INTEGER, "an index, 0 or more");
/** The options of a watch. */
export const WATCH = strictOptions<KvWatchOptions>("watch: ", {
  key: true,
  prefix: STRING,
  after: v.union([v.string(), INDEX], INDEX.message),
  signal: SIGNAL,
});

/** How long to wait for a peer's answer before choosing again whom to ask. */
const PEER_TIMEOUT_MS = 1_000;
/** The pause after an error. */
const RETRY_DELAY_MS = 20;
/** Once one peer lacks some of the changes, the others get this many rounds of queries for each of them. */
const MAX_MISSES = 5;

/** The errors that end a watch. It retries after any other. */
const FATAL_CODES: readonly RaftErrorCode[] = [
  "ERR_STOPPED",
  "ERR_MACHINE_THREW",
  "ERR_INVALID_COMMAND",
  "ERR_INVALID_OPTION",
  "ERR_UNKNOWN_PEER",
];

/** A change to a key, as a watch returns it. */
export interface KvChange extends KeyValueChange {
  /**
   * The position of the watch after this change: a string of 24 characters, which also names the cluster. Save it, and
   * pass it as `after` to a later watch of the same keys, in any process.
   */
  readonly position: string;
}

/** The options of {@link KvClient.watch}. */
export interface KvWatchOptions {
  /** The key to watch. If it is given, `prefix` is ignored. */
  readonly key?: string;
  /** Watches all keys that begin with this string. Default: all keys. */
  readonly prefix?: string;
  /**
   * The watch returns only changes after this one: the `position` of a change or of a client, or the index of a log
   * entry. Default: the moment at which you request the first change. The watch then returns every successful write
   * that this process begins later, and none that was acknowledged before.
   *
   * An index stands for all changes of its log entry. There is one exception: if this client has stopped a watch of the
   * same keys within that entry, the new watch returns the rest of its changes.
   */
  readonly after?: number | string | undefined;
  /** Ends the watch without an error when it is aborted. */
  readonly signal?: AbortSignal;
}

/** What a watch needs from its client. */
export interface Watcher {
  readonly session: Pick<Session, "read" | "lastSeen" | "writes" | "reachesLeader" | "generation">;
  /** The restarts of a host's replica. */
  readonly restarts?: Restarts | undefined;
  /** The peers that the watch may query now. */
  readonly via: () => readonly PeerId[];
  /** Waits before a retry. The signal is aborted when the watch ends. Default: in real time. */
  readonly pause?: (ms: number, signal: AbortSignal) => Promise<void>;
  readonly positions: Positions;
  readonly stopped: StoppedWatches;
}

/** See {@link KvClient.watch}. @throws RaftError `ERR_INVALID_OPTION` immediately. */
export function watchChanges(watcher: Watcher, options: KvWatchOptions): AsyncGenerator<KvChange, void, undefined> {
  WATCH.checkValues(options);
  const { after } = options;
  if (typeof after === "string") watcher.positions.read(after);
  const watch = new Watch(watcher, WATCH.copy(options));
  return interruptible(watch.changes(), watch.end);
}

/**
 * Queries the leader for the next changes. If that is out of reach, hangs or lacks them, it queries all peers at once,
 * so that none that is stopped or partitioned delays it. Any peer may answer from its own state, since it has applied
 * only committed entries. Its answer says up to which entry the changes are complete, and the next query waits at a
 * peer until that peer has applied the following entry. So the watch neither misses nor repeats a change, whichever
 * peers answer.
 */
class Watch {
  readonly #watcher: Watcher;
  readonly #options: KvWatchOptions;
  /** A deploy of a test cluster ends the watch, also between two of its queries. */
  readonly #generation: Session["generation"];
  /** Identifies the watched keys in {@link StoppedWatches}. */
  readonly #keys: string;
  /** Aborted when the reader stops, or when the options' `signal` is aborted during a query. */
  readonly #ended = new AbortController();
  /** `Restarts.count` when the watch's progress was last known to be in the log. */
  #checkedAt = 0;

  constructor(watcher: Watcher, options: KvWatchOptions) {
    this.#watcher = watcher;
    this.#options = options;
    this.#generation = watcher.session.generation;
    this.#keys = options.key === undefined ? `all ${options.prefix ?? ""}` : `one ${options.key}`;
  }

  /** Ends the watch. It is a property and not a method because it also serves as a listener. */
  readonly end = (): void => this.#ended.abort();

  async *changes(): AsyncGenerator<KvChange, void, undefined> {
    let place = await this.#begin();
    this.#checkedAt = this.#watcher.restarts?.count ?? 0;
    try {
      while (place !== undefined) {
        const found = await this.#find(place);
        if (found === undefined) return;
        const { changes, places = [], upTo, told = 0 } = found.answer;
        for (const [at, { index, key, value, version }] of changes.entries()) {
          if (this.#isOver) return;
          place = placeWithin(index, places[at] ?? 0);
          yield { index, key, value, version, position: this.#watcher.positions.write(place) };
        }
        place = { after: upTo ?? Math.max(place.after, found.index), told };
      }
    } finally {
      if (place !== undefined) this.#watcher.stopped.note(this.#keys, place);
    }
  }

  get #isOver(): boolean {
    return this.#ended.signal.aborted || this.#options.signal?.aborted === true;
  }

  /** The watch's initial progress; undefined if the watch has ended. */
  async #begin(): Promise<WatchProgress | undefined> {
    const { after } = this.#options;
    if (after === undefined) return this.#start();
    const { positions, stopped } = this.#watcher;
    const place = typeof after === "string" ? positions.read(after) : stopped.take(this.#keys, after);
    if (place === undefined) {
      // After this error the app starts over from the client's position, so that position must be current.
      if ((await this.#present()) === undefined) return undefined;
      throw unknown(`${inspect(after)} is a position that belongs to another cluster`);
    }
    await this.#checkReached(place.told === 0 ? place.after : place.after + 1);
    return place;
  }

  /** Like {@link #present}, but before the writes that this process sends meanwhile, which may overtake the query. */
  async #start(): Promise<WatchProgress | undefined> {
    const writes = this.#watcher.session.writes.follow();
    try {
      const present = await this.#present();
      while (present !== undefined && !this.#isOver) {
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
  async #present(): Promise<WatchProgress | undefined> {
    while (!this.#isOver) {
      const found = await this.#query({ op: "size" }, {});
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
  async #checkReached(index: number): Promise<void> {
    const { session, restarts } = this.#watcher;
    // On a host, what the session has seen may have been lost since.
    if (restarts === undefined && index <= session.lastSeen) return;
    for (let attempt = 0; !this.#isOver; attempt++) {
      const via = this.#watcher.via();
      const peer = via[attempt % via.length];
      if (peer === undefined) return;
      // The first attempt goes to any peer that is running.
      const applied = await this.#query(
        { op: "size" },
        { timeoutMs: PEER_TIMEOUT_MS, via: attempt === 0 ? via : [peer], consistency: "local" },
      );
      if (typeof applied === "object" && applied.index >= index) return;
      const committed = await this.#query({ op: "size" }, { timeoutMs: PEER_TIMEOUT_MS });
      if (typeof committed !== "object") continue;
      if (committed.index >= index) return;
      throw unknown(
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
    const { restarts } = this.#watcher;
    if (restarts === undefined) return;
    if (!isAnswered) await this.#query({ op: "size" }, { timeoutMs: PEER_TIMEOUT_MS, consistency: "local" });
    const kept = restarts.keptSince(this.#checkedAt);
    this.#checkedAt = restarts.count;
    if (kept >= index || this.#isOver) return;
    // After this error the app starts over from the client's position, which must refer to the restored log.
    if ((await this.#present()) === undefined) return;
    throw unknown(`entry ${index} is lost: etcd was restored from a backup, and the log went back to entry ${kept}`);
  }

  /**
   * Waits for an answer with the changes after the given progress. Resolves with undefined if the watch has ended.
   * @throws RaftError `ERR_COMPACTED` if no reachable peer has all of these changes.
   */
  async #find({ after, told }: WatchProgress): Promise<{ answer: KeyValueChanges; index: number } | undefined> {
    const { key, prefix } = this.#options;
    /** The peers that lack some of the changes, with the first index from which each has them all. */
    const lacking = new Map<PeerId, number>();
    const query = { op: "changes", after, told, key, prefix } as const;
    const wait = { timeoutMs: PEER_TIMEOUT_MS, minIndex: after + 1, consistency: "local" } as const;
    const race = new AbortController();
    const endRace = () => race.abort();
    whenAborted(this.#ended.signal, endRace);
    try {
      let misses = 0;
      let leaderLacks = false;
      while (!this.#isOver) {
        const peers = this.#watcher.via().filter((peer) => !lacking.has(peer));
        // A peer that does not answer now may have the changes, so it is retried several times.
        if (lacking.size > 0 && (peers.length === 0 || misses >= MAX_MISSES * peers.length))
          throw compacted(after, Math.min(...lacking.values()));
        const asked = this.#watcher.session.reachesLeader && !leaderLacks ? [undefined] : peers;
        if (asked.length === 0) return undefined;
        let complete: { answer: KeyValueChanges; index: number } | undefined;
        const ask = async (peer: PeerId | undefined) => {
          const found = await this.#query<KeyValueChanges>(query, peer ? { ...wait, via: [peer] } : wait, race.signal);
          if (typeof found !== "object") return found;
          if (found.answer.firstIndex <= after + 1) complete = found;
          else if (peer === undefined) leaderLacks = true;
          else lacking.set(peer, found.answer.firstIndex);
          if (complete !== undefined && asked.length > 1) endRace();
          return undefined;
        };
        const codes = await Promise.all(asked.map(ask));
        await this.#checkKept(told === 0 ? after : after + 1, codes.includes(undefined));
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
    const { signal } = this.#options;
    // Concurrent queries need a listener each.
    const end = () => this.end();
    whenAborted(signal, end);
    try {
      if (this.#generation.endReason !== undefined) throw this.#generation.endReason;
      return await this.#watcher.session.read<Answer>(query, { ...options, signal: cancel });
    } catch (error) {
      if (!(error instanceof RaftError) || (!this.#isOver && FATAL_CODES.includes(error.code))) throw error;
      if (!this.#isOver && !cancel.aborted) await this.#pause(cancel);
      return error.code;
    } finally {
      forgetAbort(signal, end);
    }
  }

  #pause(signal: AbortSignal): Promise<void> {
    return this.#watcher.pause?.(RETRY_DELAY_MS, signal) ?? delay(RETRY_DELAY_MS);
  }
}

function unknown(message: string): RaftError {
  return new RaftError("ERR_UNKNOWN_POSITION", `after: ${message}`);
}

function compacted(after: number, firstIndex: number): RaftError {
  const message = `the changes after entry ${after} are no longer kept; the earliest retained entry is ${firstIndex}`;
  return new RaftError("ERR_COMPACTED", message, { firstIndex });
}
