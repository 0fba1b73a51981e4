import { inspect } from "node:util";
import { RaftError } from "../base/errors.ts";
import type { PeerId } from "../raft/message.ts";
import { AsyncQueue } from "./client/async-queue.ts";
import { EventMeter } from "./client/meter.ts";
import { forgetAbort, whenAborted } from "./shared/abort.ts";
import type { ClusterEvent } from "./shared/protocol.ts";

/** The default of `maxUnread`. Without `trace`, a cluster takes hours for that many events. */
const DEFAULT_MAX_UNREAD = 10_000;

/** The options of `Supervisor.events`. */
export interface EventsOptions {
  /** Ends the iterator when it is aborted. */
  readonly signal?: AbortSignal;
  /**
   * How many unread events are kept for this reader, 1 or more. When there are more, the oldest are dropped. Infinity
   * keeps all. Default 10,000.
   */
  readonly maxUnread?: number;
  /**
   * Whether this reader also gets `trace` and `applied` events of a cluster that was started without the option `trace`: all steps of
   * elections, and those of commands as long as there are few, or else a sample, with the first commands of each batch. The peers
   * tell them only while there is such a reader. Default false.
   */
  readonly trace?: boolean;
}

/** An iterator over the events of a cluster; see `Supervisor.events`. */
export interface ClusterEvents extends AsyncIterableIterator<ClusterEvent> {
  /** How many events this reader has missed, because it had more than `maxUnread` unread ones. */
  readonly dropped: number;
}

/** Gives each event to all readers, and counts it. */
export class EventFeed {
  readonly meter: EventMeter;
  readonly #readers = new Set<AsyncQueue<ClusterEvent>>();
  /** The readers that have asked for the peers' steps. */
  readonly #watchers = new Set<AsyncQueue<ClusterEvent>>();
  readonly #onWatchers: (count: number) => void;

  /** @param onWatchers is told how many readers want the peers' steps, whenever that changes. */
  constructor(peers: readonly PeerId[], onWatchers: (count: number) => void = () => {}) {
    this.meter = new EventMeter(peers);
    this.#onWatchers = onWatchers;
  }

  push(event: ClusterEvent): void {
    this.meter.take(event);
    for (const reader of this.#readers) this.meter.dropped += reader.push(event);
  }

  /** Gives an event to those only that have asked for the peers' steps. */
  pushToWatchers(event: ClusterEvent): void {
    for (const reader of this.#watchers) this.meter.dropped += reader.push(event);
  }

  /**
   * An iterator over the events from now on.
   * @param isOver whether the cluster has ended. The iterator then ends at once.
   * @throws RaftError `ERR_INVALID_OPTION`
   */
  read({ signal, maxUnread = DEFAULT_MAX_UNREAD, trace = false }: EventsOptions, isOver: boolean): ClusterEvents {
    if (typeof maxUnread !== "number" || !(maxUnread >= 1)) {
      throw new RaftError("ERR_INVALID_OPTION", `maxUnread: expected a number, 1 or more, got ${inspect(maxUnread)}`);
    }
    if (typeof trace !== "boolean") {
      throw new RaftError("ERR_INVALID_OPTION", `trace: expected true or false, got ${inspect(trace)}`);
    }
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

  /** Ends all iterators. Readers first get the events that they have not read yet. */
  end(): void {
    for (const reader of [...this.#readers]) reader.end();
  }
}
