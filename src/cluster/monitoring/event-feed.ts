import { strictOptions } from "../../base/options/option-names.ts";
import { BOOLEAN, numberIn, SIGNAL } from "../../base/options/option-types.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import type { PeerId } from "../../raft/message.ts";
import { AsyncQueue } from "./async-queue.ts";
import type { ClusterEvent } from "./cluster-event.ts";
import { IncidentTracker } from "./incidents.ts";
import { EventMeter } from "./meter.ts";

/** The default of `maxUnread`. Without `trace`, a cluster takes hours to produce that many events. */
const DEFAULT_MAX_UNREAD = 10_000;
const EVENTS = strictOptions<EventsOptions>("events: ", {
  signal: SIGNAL,
  maxUnread: numberIn("a number, 1 or more", 1),
  trace: BOOLEAN,
});

/** The options of `Supervisor.events`. */
export interface EventsOptions {
  /** Ends the iterator when it is aborted. */
  readonly signal?: AbortSignal;
  /**
   * How many unread events are buffered for this reader: 1 or more, or Infinity. Beyond that, the oldest are dropped.
   * Default 10,000.
   */
  readonly maxUnread?: number;
  /**
   * Whether this reader also receives `trace` and `applied` events from a cluster that was started without the `trace`
   * option. All steps of elections are included. The steps of commands are complete under light load and sampled
   * otherwise, with the first commands of each batch. Peers report steps only while such a reader exists. Default
   * false.
   */
  readonly trace?: boolean;
}

/** An iterator over the events of a cluster; see `Supervisor.events`. */
export interface ClusterEvents extends AsyncIterableIterator<ClusterEvent> {
  /** How many events this reader has missed because its buffer exceeded `maxUnread`. */
  readonly dropped: number;
}

/** Delivers each event to all readers, and counts it. */
export class EventFeed {
  readonly meter: EventMeter;
  readonly incidents: IncidentTracker;
  readonly #readers = new Set<AsyncQueue<ClusterEvent>>();
  /** The readers that have subscribed to the peers' steps. */
  readonly #watchers = new Set<AsyncQueue<ClusterEvent>>();
  readonly #onWatchers: (count: number) => void;

  /** @param onWatchers called with the number of readers subscribed to the peers' steps, whenever it changes. */
  constructor(peers: readonly PeerId[], now: () => number, onWatchers: (count: number) => void = () => {}) {
    this.incidents = new IncidentTracker(now);
    this.meter = new EventMeter(peers);
    this.#onWatchers = onWatchers;
  }

  push(event: ClusterEvent): void {
    this.meter.take(event);
    this.incidents.take(event);
    for (const reader of this.#readers) this.meter.dropped += reader.push(event);
  }

  /** Delivers an event only to the readers that have subscribed to the peers' steps. */
  pushToWatchers(event: ClusterEvent): void {
    for (const reader of this.#watchers) this.meter.dropped += reader.push(event);
  }

  /**
   * Returns an iterator over all future events.
   * @param isOver whether the cluster has stopped, in which case the iterator ends immediately.
   * @throws RaftError `ERR_INVALID_OPTION`
   */
  read(options: EventsOptions, isOver: boolean): ClusterEvents {
    EVENTS.check(options);
    const { signal, maxUnread = DEFAULT_MAX_UNREAD, trace = false } = options;
    const onAbort = () => queue.end();
    const onEnd = () => {
      this.#readers.delete(queue);
      if (this.#watchers.delete(queue)) this.#onWatchers(this.#watchers.size);
      forgetAbort(signal, onAbort);
    };
    const queue = new AsyncQueue<ClusterEvent>(onEnd, maxUnread);
    if (signal?.aborted || isOver) queue.end();
    else {
      whenAborted(signal, onAbort);
      this.#readers.add(queue);
      if (trace) this.#onWatchers(this.#watchers.add(queue).size);
    }
    return queue;
  }

  /** Ends all iterators, after their readers have consumed the buffered events. */
  end(): void {
    for (const reader of [...this.#readers]) reader.end();
  }
}
