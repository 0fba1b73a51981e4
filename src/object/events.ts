import { inspect } from "node:util";
import type { QueryOptions } from "../actors/client/call-options.ts";
import type { Restarts } from "../actors/client/restarts.ts";
import type { Session } from "../actors/client/session.ts";
import { RaftError, type RaftErrorCode } from "../base/errors.ts";
import { delay } from "../timers.ts";
import type { EventPage, Query } from "./store/protocol.ts";
import type { Classes } from "./values/classes.ts";
import { deserialize } from "./values/copy.ts";

/** The timeout for a query to one peer, which may be partitioned from the others. */
const POLL_TIMEOUT_MS = 1_000;
/** The delay before a query is retried. */
const RETRY_MS = 20;

/** The errors of a cluster that is unavailable or busy. A reader retries for as long as they last. */
const TRANSIENT: readonly RaftErrorCode[] = ["ERR_TIMEOUT", "ERR_NOT_LEADER", "ERR_PEER_DOWN", "ERR_OVERLOADED"];

/** An event that a method has emitted or yielded. */
export interface ObjectEvent<Event> {
  readonly event: Event;
  /** The event's sequence number, from 1. Pass it to `events` as `after` to resume after this event. */
  readonly position: number;
}

/** The options of `events`. */
export interface ObjectEventsOptions {
  /** The position of the last event already seen, or 0 for all retained events. Default: only new events. */
  readonly after?: number | undefined;
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Reads the events of an object, exactly once and in order.
 *
 * This is a long poll: a query waits at a peer until that peer has applied the next entry. It names the last event
 * read, so it does not matter which peer answers, or how often.
 * @param restarts a host's restarts. After one, etcd may have been restored and have a different event at the position.
 */
export async function* readEvents<Event>(
  session: Pick<Session, "read">,
  classes: Classes,
  { after, signal }: ObjectEventsOptions,
  restarts?: Restarts,
): AsyncGenerator<ObjectEvent<Event>, void, undefined> {
  if (after !== undefined && !(Number.isSafeInteger(after) && after >= 0)) {
    throw new RaftError(
      "ERR_INVALID_OPTION",
      `after: expected the position of an event, 0 or more, got ${inspect(after)}`,
    );
  }
  const fetchPage = async (position: number | undefined, options: QueryOptions) => {
    const query: Query = { ask: "events", after: position };
    const { answer, index } = await session.read<EventPage>(query, { ...options, ...(signal && { signal }) });
    return { ...answer, index };
  };
  const fetchWithRetry = async (position: number | undefined) => {
    for (; ; await delay(RETRY_MS)) {
      const page = await fetchPage(position, {}).catch(unlessTransient);
      if (page !== undefined) return page;
    }
  };
  /** Undefined if the event is no longer retained. */
  const textAt = async (position: number) => {
    const page = await fetchWithRetry(position - 1);
    return page.first === position ? page.events[0] : undefined;
  };
  try {
    let page = await fetchWithRetry(after);
    let position = after ?? page.last;
    let checkedAt = restarts?.count;
    let lastText = restarts !== undefined && position > 0 ? await textAt(position) : undefined;
    for (;;) {
      if (position > page.last) throw unknown(`there is no event ${position}, the last is ${page.last}`);
      if (page.events.length > 0 && page.first > position + 1) {
        const message = `the events after ${position} are no longer kept; the oldest one is ${page.first}`;
        throw new RaftError("ERR_COMPACTED", message, { firstIndex: page.first });
      }
      for (const event of page.events) yield { event: deserialize(event, classes) as Event, position: ++position };
      lastText = page.events.at(-1) ?? lastText;
      const hasMore = position < page.last;
      const { index } = page;
      const next = { consistency: "local", minIndex: hasMore ? index : index + 1, timeoutMs: POLL_TIMEOUT_MS } as const;
      page = (await fetchPage(position, next).catch(unlessTransient)) ?? (await fetchWithRetry(position));
      if (checkedAt === restarts?.count || lastText === undefined) continue;
      checkedAt = restarts?.count;
      if (((await textAt(position)) ?? lastText) !== lastText) throw unknown(`event ${position} has been replaced`);
    }
  } catch (error) {
    if (!signal?.aborted) throw error;
  }
}

function unknown(problem: string): RaftError {
  const message = `after: ${problem}; this position belongs to another cluster, or a backup was restored`;
  return new RaftError("ERR_UNKNOWN_POSITION", message);
}

function unlessTransient(error: unknown): undefined {
  if (error instanceof RaftError && TRANSIENT.includes(error.code)) return undefined;
  throw error;
}
