import { inspect } from "node:util";
import type { QueryOptions } from "../actors/client/call-options.ts";
import type { Session } from "../actors/client/session.ts";
import { RaftError } from "../raft/errors.ts";
import type { EventPage, Query } from "./store/protocol.ts";
import type { Classes } from "./values/classes.ts";
import { deserialize } from "./values/copy.ts";

/** How long one peer is asked, in milliseconds: it may have been cut off from the others. */
const PATIENCE_MS = 1_000;

/** An event that a method has emitted or yielded. */
export interface ObjectEvent<Event> {
  readonly event: Event;
  /** Numbers the events from 1. Give it to a later `events` as `after`, to resume after this event. */
  readonly position: number;
}

/** The options of `events`. */
export interface ObjectEventsOptions {
  /** The position of the last event that is known already; 0 for all that are kept. Default: only new events. */
  readonly after?: number | undefined;
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Reads the events of an object, each once and in order.
 *
 * A query for more waits at a peer until it has applied the next entry. It names the last event that was read, so it does not
 * matter which peer answers, or how often.
 */
export async function* readEvents<Event>(
  session: Pick<Session, "read">,
  classes: Classes,
  { after, signal }: ObjectEventsOptions,
): AsyncGenerator<ObjectEvent<Event>, void, undefined> {
  if (after !== undefined && !(Number.isSafeInteger(after) && after >= 0)) {
    throw new RaftError(
      "ERR_INVALID_OPTION",
      `after: expected the position of an event, 0 or more, got ${inspect(after)}`,
    );
  }
  const ask = async (position: number | undefined, options: QueryOptions) => {
    const query: Query = { ask: "events", after: position };
    const { answer, index } = await session.read<EventPage>(query, { ...options, ...(signal && { signal }) });
    return { ...answer, index };
  };
  try {
    let page = await ask(after, {});
    let position = after ?? page.last;
    for (;;) {
      if (position > page.last) {
        const problem = `there is no event ${position}, the last is ${page.last}`;
        const message = `after: ${problem}; this position belongs to another cluster, or a backup was restored`;
        throw new RaftError("ERR_UNKNOWN_POSITION", message);
      }
      if (page.events.length > 0 && page.first > position + 1) {
        const message = `the events after ${position} are no longer kept; the oldest one is ${page.first}`;
        throw new RaftError("ERR_COMPACTED", message, { firstIndex: page.first });
      }
      for (const event of page.events) yield { event: deserialize(event, classes) as Event, position: ++position };
      const isMore = position < page.last;
      const { index } = page;
      const next = { consistency: "local", minIndex: isMore ? index : index + 1, timeoutMs: PATIENCE_MS } as const;
      let answer = await ask(position, next).catch(unlessUnreachable);
      // The reader waits as long as the cluster is away.
      while (answer === undefined) answer = await ask(position, {}).catch(unlessUnreachable);
      page = answer;
    }
  } catch (error) {
    if (!signal?.aborted) throw error;
  }
}

function unlessUnreachable(error: unknown): undefined {
  if (error instanceof RaftError && (error.code === "ERR_TIMEOUT" || error.code === "ERR_NOT_LEADER")) return undefined;
  throw error;
}
