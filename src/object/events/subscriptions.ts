import { SINGLETON } from "../common/object-names.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { callBuiltin, type Target } from "../executor/stubs.ts";
import { positionOf } from "../store/positions.ts";
import { EventTail } from "./event-tail.ts";
import {
  checkPosition,
  eventAt,
  fetchWithRetry,
  isErased,
  numberAt,
  type ObjectEvent,
  type ObjectEventsOptions,
} from "./read-events.ts";

/** The subscriptions of a process to the events of single objects. The first one starts the tail that all share. */
export class Subscriptions {
  readonly #served: Target & FeatureHost;
  #tail: EventTail | undefined;

  constructor(served: Target & FeatureHost) {
    this.#served = served;
  }

  subscribe<Event>(object: string, options: ObjectEventsOptions): AsyncGenerator<ObjectEvent<Event>, void, undefined> {
    checkPosition(options.after);
    const { signal } = options;
    return this.#read(object, unlessAborted(latestNumber(this.#served, signal), signal), options);
  }

  async *#read<Event>(
    object: string,
    latest: Promise<number | undefined>,
    { after, signal }: ObjectEventsOptions,
  ): AsyncGenerator<ObjectEvent<Event>, void, undefined> {
    const { session, descriptions } = this.#served;
    const last = await latest;
    if (last === undefined) return;
    let number = last;
    if (after !== undefined || this.#tail?.hasFailed !== false) {
      const head = await unlessAborted(fetchWithRetry(session, undefined, signal), signal);
      if (head === undefined) return;
      if (after !== undefined) number = numberAt(head, after);
      if (this.#tail?.hasFailed !== false) this.#tail = new EventTail(session, last, head.gaps);
    }
    for (const tail = this.#tail; ; ) {
      const found = await tail.next(object, number, signal);
      if (found === undefined) return;
      number = found.number;
      const at = number - found.page.first;
      if (await isErased(session, found.page, at, signal)) continue;
      const { event, position, eventId } = eventAt<Event>(found.page, at, descriptions);
      yield { event, position, eventId };
    }
  }
}

/**
 * The position of the latest event. It is taken now, in order with the calls, and not when an iteration begins.
 * @returns undefined if the signal is aborted.
 */
export function latestPosition(
  served: Target & FeatureHost,
  signal: AbortSignal | undefined,
): Promise<number | undefined> {
  const read = async () => {
    const number = await latestNumber(served, signal);
    const { gaps = [] } = await fetchWithRetry(served.session, undefined, signal);
    return positionOf(gaps, number);
  };
  return unlessAborted(read(), signal);
}

function latestNumber(served: Target & FeatureHost, signal: AbortSignal | undefined): Promise<number> {
  return callBuiltin<number>(served, "position", SINGLETON, signal && { signal });
}

/** Turns an abort into undefined. The iteration reports any other error, if it ever begins. */
function unlessAborted<Result>(work: Promise<Result>, signal: AbortSignal | undefined): Promise<Result | undefined> {
  const result = work.catch((error: unknown) => (signal?.aborted ? undefined : Promise.reject(error)));
  result.catch(() => {});
  return result;
}
