import type { Deployed } from "../../actors/supervision/start/test-deploys.ts";
import { errorTagOf } from "../../base/errors/error-data.ts";
import { type Clock, NODE_CLOCK } from "../../base/time/clock.ts";
import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";
import type { PeerId } from "../../raft/message.ts";
import { AppliedLog } from "./applied-log.ts";
import { LabError } from "./lab-error.ts";

/** How often a waiter polls without an event, since a peer's status may change after the event that announces it. */
const POLL_MS = 25;

/** How long a snapshot's event may lag behind the events of entries that were applied after it. */
const MAX_EVENT_DELAY_MS = 1_000;

/** How long a deploy waits for its replay, which needs a leader. A later replay is checked too, and fails a later call. */
const MAX_REPLAY_WAIT_MS = 5_000;

/** How a cluster in virtual time is watched. */
interface WatchOptions {
  /** The clock for all limits of time. Default: real time. */
  readonly clock?: Clock;
  /** The last line of every failure's message, which says how to repeat the run. */
  readonly postscript?: string;
}

/**
 * Monitors a cluster's events, and checks what its peers apply. After a violation the cluster has failed, and `check`
 * and `until` throw that failure.
 */
export class ClusterWatch {
  readonly log: AppliedLog;
  readonly clock: Clock;
  /** Called with each event, before it is checked. */
  onEvent: ((event: ClusterEvent) => void) | undefined;
  /** How many deploys have begun. */
  deploys = 0;
  readonly #options: WatchOptions;
  readonly #mayCrash: boolean;
  readonly #leaders = new Map<number, PeerId>();
  readonly #waiting = new Set<() => void>();
  #failure: LabError | undefined;
  /** How many of the test's calls have thrown the failure. */
  #throws = 0;
  /** The events of a deploy's start, whose outcome decides how they are checked. */
  #postponed: ClusterEvent[] | undefined;
  #hasEnded = false;

  /** @param mayCrash whether unexpected crashes are allowed. */
  constructor(mayCrash: boolean, comparesResults = true, options: WatchOptions = {}) {
    this.clock = options.clock ?? NODE_CLOCK;
    this.#options = options;
    this.log = new AppliedLog(comparesResults);
    this.#mayCrash = mayCrash;
  }

  /** Consumes events until the cluster stops. */
  async follow(events: AsyncIterable<ClusterEvent>): Promise<void> {
    for await (const event of events) {
      if (this.#postponed === undefined) this.#see(event);
      else this.#postponed.push(event);
    }
    this.#hasEnded = true;
    this.#wake();
  }

  /**
   * Runs a start within a deploy, once all peers have stopped. The crashes and results of a start that rejects are no
   * failure of the cluster. Other code may give the old commands other results, but they must succeed or throw as they did.
   * @param awaitsReplay false if the peers have stopped again when `start` resolves.
   * @throws what `start` throws; LabError if the cluster has failed.
   */
  async duringStart<Result extends Deployed>(start: () => Promise<Result>, awaitsReplay = true): Promise<Result> {
    await this.#drain();
    const { lastIndex, commands } = this.log;
    const events: ClusterEvent[] = [];
    let deployed: Result | undefined;
    this.#postponed = events;
    try {
      deployed = await start();
    } finally {
      await this.#drain();
      this.#postponed = undefined;
      if (deployed?.checksReplay === false) this.log.forgetResults();
      else if (!deployed?.isSameCode) this.log.changeCode();
      for (const event of deployed === undefined ? events.flatMap(ofFailedStart) : events) this.#see(event);
    }
    if (!awaitsReplay || deployed.isSameCode || !deployed.checksReplay || commands === 0) return deployed;
    await this.until(MAX_REPLAY_WAIT_MS, () => this.#hasEnded || this.log.lastIndex > lastIndex || undefined);
    return deployed;
  }

  /** Resolves once `follow` has read the events that were published so far, for which it needs only microtasks. */
  #drain(): Promise<void> {
    return new Promise((resolve) => this.clock.immediate(resolve));
  }

  /** Records a failure. Only the first is kept, since it usually causes the others. @returns that one. */
  fail(error: LabError): LabError {
    if (this.#failure === undefined) {
      const isComplete = this.#options.postscript === undefined;
      this.#failure = isComplete ? error : this.error(error.message, { cause: error.cause });
    }
    this.#wake();
    return this.#failure;
  }

  /** Creates the error for an expectation that the cluster has not met. */
  error(message: string, options?: ErrorOptions): LabError {
    const { postscript } = this.#options;
    return new LabError(postscript === undefined ? message : `${message}\n${postscript}`, options);
  }

  /** @throws LabError if the cluster has failed. */
  check(): void {
    if (this.#failure === undefined) return;
    this.onThrown(this.#failure);
    throw this.#failure;
  }

  get failure(): LabError | undefined {
    return this.#failure;
  }

  /** Whether the failure has reached the test. */
  get wasThrown(): boolean {
    return this.#throws > 0;
  }

  /** A call has rejected with this error. */
  onThrown(error: unknown): void {
    if (error !== undefined && error === this.#failure) this.#throws++;
  }

  /** Undoes every `onThrown` so far. */
  onAllIgnored(): void {
    this.#throws = 0;
  }

  /** Undoes `onThrown`, for a call whose error does not reach the test. */
  onIgnored(error: unknown): void {
    if (error !== undefined && error === this.#failure) this.#throws--;
  }

  /**
   * Records that `peer` leads in `term`. The cluster has failed if another peer does too (Election Safety, Figure 3).
   */
  leads(peer: PeerId, term: number): void {
    const leader = this.#leaders.getOrInsert(term, peer);
    if (leader !== peer) this.fail(new LabError(`Both ${leader} and ${peer} were elected in term ${term}.`));
  }

  /** Waits until it is certain that all peers have applied in order. If that takes too long, the cluster has failed. */
  async settle(): Promise<void> {
    const deadline = this.clock.now() + MAX_EVENT_DELAY_MS;
    while (this.#failure === undefined) {
      const unexplained = this.log.unexplained();
      if (unexplained === undefined) return;
      const left = deadline - this.clock.now();
      if (left <= 0) this.fail(new LabError(unexplained));
      else await this.next(left);
    }
  }

  /**
   * Calls `poll` now and after each event, until it returns a value. Resolves with undefined after `limitMs`.
   * @throws LabError if the cluster has failed; whatever `poll` throws.
   */
  async until<Seen>(limitMs: number, poll: () => Seen | undefined): Promise<Seen | undefined> {
    const deadline = this.clock.now() + limitMs;
    for (;;) {
      this.check();
      const seen = poll();
      if (seen !== undefined) return seen;
      const left = deadline - this.clock.now();
      if (left <= 0) return undefined;
      await this.next(left);
    }
  }

  /** Resolves at the next event or polling interval, and after `limitMs` at the latest. */
  next(limitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        cancel();
        this.#waiting.delete(wake);
        resolve();
      };
      const cancel = this.clock.after(Math.min(limitMs, POLL_MS), wake);
      this.#waiting.add(wake);
    });
  }

  #see(event: ClusterEvent): void {
    try {
      this.onEvent?.(event);
      this.#take(event);
    } catch (error) {
      this.fail(error instanceof LabError ? error : new LabError(String(error), { cause: error }));
    }
    this.#wake();
  }

  #take(event: ClusterEvent): void {
    switch (event.type) {
      case "applied":
        this.log.take(event.peer, event.incarnation, event.entries);
        break;
      case "snapshot":
        if (event.installed) this.log.installed(event.peer, event.index);
        break;
      case "leader":
        this.leads(event.peer, event.term);
        break;
      case "crash":
        if (event.requested || this.#mayCrash || errorTagOf(event.error) === "injected") break;
        // A deploy leaves out a minority that would replay commands of other code.
        if (this.deploys > 0 && event.error?.code === "ERR_DIVERGED") break;
        throw new LabError(`${event.peer} crashed unexpectedly: ${event.error?.message ?? "unknown reason"}`, {
          cause: event.error,
        });
      case "wedged":
        throw new LabError(`${event.peer} hangs in native code.`);
    }
  }

  #wake(): void {
    for (const wake of [...this.#waiting]) wake();
  }
}

/** What is checked of an event in a start that has rejected. The next start is compared with the release before it. */
function ofFailedStart(event: ClusterEvent): ClusterEvent[] {
  if (event.type === "crash") return [];
  if (event.type !== "applied") return [event];
  return [{ ...event, entries: event.entries.map(({ outcome: _, ...entry }) => entry) }];
}
