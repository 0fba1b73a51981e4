import type { RaftError } from "../../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { type Clock, NODE_CLOCK, sleep } from "../../../base/time/clock.ts";
import type { Session } from "../../../cluster/client/session.ts";
import { emptyContext } from "../common/async-context.ts";
import type { Head, Query } from "../store/protocol.ts";
import type { ArchiveGate } from "./archive-gate.ts";
import { type CommitFeed, NEW_EVENTS, NEW_HISTORY } from "./commit-feed.ts";

/** The options of a waiter's query. It goes to one peer, which may be partitioned from the others, so it ends soon. */
export const CHECK_OPTIONS = { consistency: "local", timeoutMs: 1_000 } as const;

/**
 * How long the long poll waits before it is sent anew. The client moves it to each new leader, and when its channel
 * closes. But while the leader is out of the client's reach it waits at a follower, and one that lags looks like a quiet
 * cluster. The next poll chooses its peer again.
 */
const POLL_TIMEOUT_MS = 30_000;
/**
 * The shortest time from one poll to the next. If every process reacted to every entry, all their workers would compete
 * for each task, which the worker beside its executor learns of at once.
 */
const POLL_INTERVAL_MS = 25;

/** The topic of those who wait for any log entry. commit-feed.ts has the others. */
export const NEW_ENTRIES = "entries";

/** What a watch and its waiters use of a session. */
export interface WatchedSession extends Pick<Session, "read">, Partial<Pick<Session, "restarts">> {
  /** That of the executor that uses the session at present. */
  readonly commitFeed?: () => CommitFeed | undefined;
  /** Paces the retries of a session without a feed. Default: real time. */
  readonly clock?: Clock;
  /** Aborted when the session stops before its executor. */
  readonly stopped?: AbortSignal;
  /** Undefined unless something waits for the archive. */
  readonly gate?: ArchiveGate | undefined;
}

/** @param due when an added task is due, if that is the only change. */
type Listener = (due?: number) => void;

const watches = new WeakMap<WatchedSession, StoreWatch>();

/** The watch that all users of a session share. */
export function watchOf(session: WatchedSession): StoreWatch {
  return watches.getOrInsertComputed(session, () => new StoreWatch(session));
}

/**
 * Tells idle executors, workers, consumers and subscriptions when the store may have something for them. While anyone
 * waits, one long poll asks what each further log entry has changed, so a command costs the same however many wait. The
 * poll is a local query, so it needs no round of heartbeats, and lets the cluster sleep. The commits of this
 * process need no poll, so the sole owner of a store sends none.
 *
 * Invariant: a change after a waiter's check has begun is followed by another check. Whenever the watch cannot tell
 * what has changed, it notifies everyone.
 */
class StoreWatch {
  readonly #session: WatchedSession;
  /** By topic. No set is empty. */
  readonly #listeners = new Map<string, Set<Listener>>();
  /** The last answer. Its index means nothing after a host's restart, since etcd may have been restored. */
  #seen:
    | {
        readonly index: number;
        readonly lastEvent: number;
        readonly lastEntry: number;
        readonly restarts: number | undefined;
      }
    | undefined;
  #isPolling = false;
  /** Replaced whenever a poll finds that the store has stopped, which ends all waits. */
  #stop: { readonly reason: RaftError } | undefined;
  /** Pending while it follows a feed. */
  #following: Promise<void> | undefined;

  constructor(session: WatchedSession) {
    this.#session = session;
  }

  /**
   * Calls `check` now, and again whenever the topic may have changed, until it returns something other than undefined.
   * @param check reads the store through the same session, and with the same signal, so that it throws after an abort.
   * If tasks were added since its last call and nothing else has changed, it gets the time at which the first is due.
   * @throws what `check` throws; RaftError `ERR_STOPPED`.
   */
  async until<Found>(
    topic: string,
    signal: AbortSignal | undefined,
    check: (due: number | undefined) => Promise<Found | undefined>,
  ): Promise<Found> {
    const earlierStop = this.#stop;
    let wake = () => {};
    let firstDue: number | undefined;
    const listener: Listener = (due) => {
      firstDue = due === undefined || firstDue === undefined ? undefined : Math.min(firstDue, due);
      wake();
    };
    const onAbort = () => listener();
    const listeners = this.#listeners.get(topic) ?? new Set();
    whenAborted(signal, onAbort);
    this.#listeners.set(topic, listeners.add(listener));
    try {
      for (;;) {
        const notified = new Promise<void>((resolve) => (wake = resolve));
        const due = firstDue;
        firstDue = Number.POSITIVE_INFINITY;
        const found = await check(due);
        if (found !== undefined) return found;
        if (this.#stop !== earlierStop) throw this.#stop?.reason;
        if (!this.#isPolling) void emptyContext().runInAsyncScope(() => this.#poll());
        await notified;
      }
    } finally {
      forgetAbort(signal, onAbort);
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(topic);
    }
  }

  /** Makes those who wait for a topic check again; without one, everyone. */
  readonly notify = (topic?: string, due?: number): void => {
    if (topic === undefined) for (const each of this.#listeners.keys()) this.notify(each);
    else for (const listener of this.#listeners.get(topic) ?? []) listener(due);
  };

  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#listeners.size > 0) {
      try {
        await this.#awaitChange();
      } catch (error) {
        const reason = error as RaftError;
        if (reason.code === "ERR_TIMEOUT" || reason.code === "ERR_ABORTED") continue;
        if (reason.code === "ERR_STOPPED") this.#stop = { reason };
        // A poll may fail at once, and a check need not read the store, so the two could starve the event loop.
        else await sleep(this.#session.commitFeed?.()?.clock ?? this.#session.clock ?? NODE_CLOCK, POLL_INTERVAL_MS);
        break;
      }
    }
    this.#isPolling = false;
    // After an error, each waiter's own check either fails too, or starts the poll again.
    this.#seen = this.#listeners.size > 0 ? undefined : this.#seen;
    this.notify();
  }

  /** Resolves when it is time to see whether anyone still waits. */
  async #awaitChange(): Promise<void> {
    const { commitFeed, stopped } = this.#session;
    const feed = commitFeed?.();
    this.#following ??= feed?.follow(this.notify, stopped)?.then(() => {
      this.#following = undefined;
    });
    if (feed === undefined || this.#following === undefined) return this.#ask();
    if (feed.isComplete) {
      this.#seen = undefined;
      return this.#following;
    }
    const began = feed.clock.now();
    await this.#ask();
    const pauseMs = began + POLL_INTERVAL_MS - feed.clock.now();
    if (pauseMs > 0) await sleep(feed.clock, pauseMs, stopped);
  }

  /**
   * Waits for the next log entry, and notifies those whom it concerns.
   * @throws RaftError `ERR_ABORTED` when a host's replica restarts, since its new log may never reach that entry.
   */
  async #ask(): Promise<void> {
    const session = this.#session;
    const { count: restarts, outdated: signal } = session.restarts ?? {};
    const seen = this.#seen?.restarts === restarts && !signal?.aborted ? this.#seen : undefined;
    const query: Query = { ask: "head", classes: [], ...(seen && { changedAfter: seen.index }) };
    const { answer, index } = await session.read<Head>(query, {
      consistency: "local",
      timeoutMs: POLL_TIMEOUT_MS,
      ...(seen && { minIndex: seen.index + 1, ...(signal && { signal }) }),
    });
    const { lastEvent, changedQueues, history } = answer;
    const lastEntry = history?.last ?? 0;
    this.#seen = { index, lastEvent, lastEntry, restarts };
    session.commitFeed?.()?.sawErasures(history?.erasures);
    if (lastEntry !== seen?.lastEntry) this.notify(NEW_HISTORY);
    if (lastEvent !== seen?.lastEvent) this.notify(NEW_EVENTS);
    const topics = changedQueues === undefined ? this.#listeners.keys() : [NEW_ENTRIES, ...changedQueues];
    for (const topic of topics) if (topic !== NEW_EVENTS && topic !== NEW_HISTORY) this.notify(topic);
  }
}
