import type { RaftError } from "../base/errors.ts";
import type { ClusterEvents, EventsOptions } from "../monitoring/event-feed.ts";
import type { Incidents } from "../monitoring/incidents.ts";
import { type AppMetricSources, appMetrics, type Metric } from "../monitoring/metrics.ts";
import type { Proposed, ProposeOptions, QueryOptions } from "./call-options.ts";
import type { Client } from "./client.ts";
import type { Session } from "./session.ts";
import type { SessionOptions } from "./session-options.ts";

/** The public methods that `Supervisor`, `SharedCluster` and `Host` have in common. Each passes in its client. */
export abstract class BaseEngine {
  readonly #client: Client;
  /** See `countCallsWith`. */
  #partner: Client | undefined;

  /** @internal */
  protected constructor(client: Client) {
    this.#client = client;
  }

  /** Proposes a command, which is applied at most once; see `Supervisor.propose`. */
  propose<Result = unknown>(command: unknown, options?: ProposeOptions): Promise<Proposed<Result>> {
    return this.#client.propose(command, options) as Promise<Proposed<Result>>;
  }

  /**
   * Queries the state machine. By default the answer is linearizable (§8): it reflects every command that was
   * acknowledged before the call.
   * @throws RaftError `ERR_INVALID_OPTION` or `ERR_UNKNOWN_PEER` for an invalid option, and `ERR_NOT_LEADER` or
   * `ERR_TIMEOUT` if no peer answers in time.
   */
  query<Answer = unknown>(query: unknown, options?: QueryOptions): Promise<Answer> {
    return this.#client.query(query, options);
  }

  /**
   * Returns a client session. Its commands are applied exactly once and in the order in which they were proposed,
   * whatever happens to the peers before their deadlines.
   *
   * The session's first call costs one extra command, which opens it. One session is enough for an app, but each
   * command waits for the earlier ones, so independent parts of an app may prefer a session each.
   * @throws RaftError `ERR_INVALID_OPTION` or `ERR_UNKNOWN_PEER` for an invalid option.
   */
  session(options: SessionOptions = {}): Session {
    return this.#client.session(options);
  }

  /**
   * Returns an iterator over all future events. It ends when the signal is aborted, the cluster stops in this process,
   * or a `for await` loop over it exits. Up to `maxUnread` unread events are buffered.
   * @throws RaftError `ERR_INVALID_OPTION` for an invalid option.
   */
  events(options: EventsOptions = {}): ClusterEvents {
    return this.#client.events(options);
  }

  /** Counts of this process's calls and of the events that it has seen; see `Supervisor.metrics`. */
  async metrics(): Promise<readonly Metric[]> {
    return appMetrics(this.metricSources());
  }

  /** @internal Makes the metrics include the calls of another engine, which reach the same peers through their own client. */
  countCallsWith(other: BaseEngine): void {
    this.#partner = other.#client;
    this.#client.proposer.pending.meter = other.#client.proposer.pending.meter;
  }

  /** @internal */
  protected incidents(): Incidents {
    return this.#client.feed.incidents.current();
  }

  /** @internal */
  protected metricSources(): AppMetricSources {
    const own = this.#client.metricSources();
    const { waitingCalls = 0, waitingBytes = 0 } = this.#partner?.metricSources() ?? {};
    return { ...own, waitingCalls: own.waitingCalls + waitingCalls, waitingBytes: own.waitingBytes + waitingBytes };
  }

  /**
   * Resolves when the cluster has ended in this process, and has released what it held. It never rejects.
   * @returns undefined after `stop`, and otherwise the reason, such as `ERR_ARCHIVE_MISMATCH` after a takeover of the archive.
   */
  closed(): Promise<RaftError | undefined> {
    return this.#client.closed;
  }

  abstract stop(): Promise<void>;

  /** Calls `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
