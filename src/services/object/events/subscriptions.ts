import { isTransient } from "../../../cluster/client/call-errors.ts";
import { delay } from "../../../timers.ts";
import { SINGLETON } from "../common/object-names.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { callBuiltin, type Target } from "../executor/stubs.ts";
import { positionOf } from "../store/events/positions.ts";
import { EventTail } from "./event-tail.ts";
import {
  eventAt,
  eventsIn,
  fetchWithRetry,
  isErased,
  numberAt,
  type ObjectEvent,
  type ObjectEventsOptions,
  RETRY_MS,
  readPages,
} from "./read-events.ts";

/** The subscriptions of a process to the events of single objects. The first one starts the tail that all share. */
export class Subscriptions {
  readonly #served: Target & FeatureHost;
  #tail: EventTail | undefined;

  constructor(served: Target & FeatureHost) {
    this.#served = served;
  }

  subscribe<Event>(object: string, options: ObjectEventsOptions): AsyncGenerator<ObjectEvent<Event>, void, undefined> {
    const { after, signal } = options;
    const latest = after === undefined ? unlessAborted(latestNumber(this.#served, signal), signal) : undefined;
    return this.#read(object, latest, options);
  }

  /** Only the store decides which events are kept, so a subscriber that resumes, or is behind the tail, reads from there. */
  async *#read<Event>(
    object: string,
    latest: Promise<number | undefined> | undefined,
    { after, signal }: ObjectEventsOptions,
  ): AsyncGenerator<ObjectEvent<Event>, void, undefined> {
    const { session, descriptions } = this.#served;
    let number = (await latest) ?? 0;
    let isResuming = false;
    if (signal?.aborted) return;
    if (after !== undefined || this.#tail?.hasFailed !== false) {
      const head = await unlessAborted(fetchWithRetry(session, undefined, signal), signal);
      if (head === undefined) return;
      if (after !== undefined) number = numberAt(head, after);
      isResuming = number < head.last;
      if (this.#tail?.hasFailed !== false) this.#tail = new EventTail(session, head.last, head.gaps);
    }
    for (const tail = this.#tail; !signal?.aborted; isResuming = false) {
      if (isResuming || number + 1 < tail.first) {
        for await (const read of readPages(session, () => number, signal)) {
          const events = eventsIn<Event>(session, descriptions, read, signal, object);
          for await (const { event, position, eventId } of events) {
            if (signal?.aborted) return;
            yield { event, position, eventId };
          }
          number += read.page.events.length;
          if (number + 1 >= tail.first) break;
        }
        continue;
      }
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
 * @param outlastsOverload whether it waits instead of rejecting with `ERR_OVERLOADED`.
 * @returns undefined if the signal is aborted.
 */
export function latestPosition(
  served: Target & FeatureHost,
  signal: AbortSignal | undefined,
  { outlastsOverload = false } = {},
): Promise<number | undefined> {
  const read = async () => {
    const number = await latestNumber(served, signal, outlastsOverload);
    const { gaps } = await fetchWithRetry(served.session, undefined, signal);
    return positionOf(gaps, number);
  };
  return unlessAborted(read(), signal);
}

async function latestNumber(
  served: Target & FeatureHost,
  signal: AbortSignal | undefined,
  outlastsOverload = false,
): Promise<number> {
  for (;;) {
    try {
      return await callBuiltin<number>(served, "position", SINGLETON, {
        outlastsOutage: true,
        outlastsOverload,
        ...(signal && { signal }),
      });
    } catch (error) {
      // It times out only in an executor that stops. The next call gets `ERR_STOPPED`, or follows a hot reload.
      if (!isTransient(error)) throw error;
      if (error.code !== "ERR_OVERLOADED") continue;
      if (!outlastsOverload) throw error;
      // The requests that are held during a hot reload have a limit of their own.
      await delay(RETRY_MS);
    }
  }
}

/** Turns an abort into undefined. The iteration reports any other error, if it ever begins. */
function unlessAborted<Result>(work: Promise<Result>, signal: AbortSignal | undefined): Promise<Result | undefined> {
  const result = work.catch((error: unknown) => (signal?.aborted ? undefined : Promise.reject(error)));
  result.catch(() => {});
  return result;
}
