import { callBuiltin } from "../remote.ts";
import type { Description } from "../runner/runner.ts";
import type { Served } from "../serve.ts";
import { classIn, SINGLETON } from "../store/protocol.ts";
import { deserialize } from "../values/copy.ts";
import { EventTail } from "./event-tail.ts";
import { beyondLast, checkPosition, type ObjectEvent, type ObjectEventsOptions } from "./read-events.ts";

/** The subscriptions of a process to the events of single objects. The first one starts the tail that all share. */
export class Subscriptions {
  readonly #served: Served;
  #tail: EventTail | undefined;

  constructor(served: Served) {
    this.#served = served;
  }

  subscribe<Event>(object: string, options: ObjectEventsOptions): AsyncGenerator<ObjectEvent<Event>, void, undefined> {
    checkPosition(options.after);
    return this.#read(object, latestPosition(this.#served, options.signal), options);
  }

  async *#read<Event>(
    object: string,
    latest: Promise<number | undefined>,
    { after, signal }: ObjectEventsOptions,
  ): AsyncGenerator<ObjectEvent<Event>, void, undefined> {
    const { session, descriptions } = this.#served;
    const { classes } = descriptions.get(classIn(object)) as Description;
    const last = await latest;
    if (last === undefined) return;
    let position = after ?? last;
    if (position > last) throw beyondLast(position, last);
    if (this.#tail === undefined || this.#tail.hasFailed) this.#tail = new EventTail(session, last);
    for (const tail = this.#tail; ; ) {
      const found = await tail.next(object, position, signal);
      if (found === undefined) return;
      position = found.position;
      yield { event: deserialize(found.text, classes) as Event, position };
    }
  }
}

/**
 * The position of the latest event. It is taken now, in order with the calls, and not when an iteration begins.
 * @returns undefined if the signal is aborted.
 */
export function latestPosition(served: Served, signal: AbortSignal | undefined): Promise<number | undefined> {
  const latest = callBuiltin<number>(served, "position", SINGLETON, signal && { signal }).catch((error: unknown) =>
    signal?.aborted ? undefined : Promise.reject(error),
  );
  // The iteration reports the error, if it ever begins.
  latest.catch(() => {});
  return latest;
}
