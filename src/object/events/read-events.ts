import { inspect } from "node:util";
import type { QueryOptions } from "../../actors/client/call-options.ts";
import type { Session } from "../../actors/client/session.ts";
import { RaftError, type RaftErrorCode } from "../../base/errors.ts";
import { delay } from "../../timers.ts";
import type { Description } from "../runner/runner.ts";
import { classIn, type EventPage, idIn, type Query } from "../store/protocol.ts";
import { NO_CLASSES } from "../values/classes.ts";
import { deserialize } from "../values/copy.ts";

/** The timeout for a query to one peer, which may be partitioned from the others. */
export const POLL_TIMEOUT_MS = 1_000;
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

/** An event, and the object that has emitted it. */
export interface AddressedEvent<Event> extends ObjectEvent<Event> {
  /** The name of the object's class, as in `open`. It and `id` are empty for the object of `replicate`. */
  readonly class: string;
  readonly id: string;
}

/** What readers use of a session. */
export type EventSource = Pick<Session, "read"> & Partial<Pick<Session, "restarts">>;

/** The options of `events`. */
export interface ObjectEventsOptions {
  /** The position of the last event already seen, or 0 for all retained events. Default: only new events. */
  readonly after?: number | undefined;
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Reads the events of all objects, exactly once and in order.
 * @throws RaftError `ERR_INVALID_OPTION`, `ERR_UNKNOWN_POSITION`, `ERR_COMPACTED`, `ERR_STOPPED`
 */
export async function* readEvents<Event>(
  session: EventSource,
  descriptions: ReadonlyMap<string, Description>,
  { after, signal }: ObjectEventsOptions,
): AsyncGenerator<AddressedEvent<Event>, void, undefined> {
  checkPosition(after);
  for await (const { page, position } of readPages(session, after, signal)) {
    if (page.first > position + 1) throw compacted(position, page.first);
    for (let at = 0; at < page.events.length; at++) yield eventAt(page, at, descriptions);
  }
}

/** Decodes an event of a page. */
export function eventAt<Event>(
  { first, events, objects }: Omit<EventPage, "last">,
  at: number,
  descriptions: ReadonlyMap<string, Description>,
): AddressedEvent<Event> {
  const object = objects[at] as string;
  const name = classIn(object);
  const event = deserialize(events[at] as string, descriptions.get(name)?.classes ?? NO_CLASSES) as Event;
  return { event, position: first + at, class: name, id: idIn(object) };
}

/** @throws RaftError `ERR_INVALID_OPTION` */
export function checkPosition(after: number | undefined): void {
  if (after === undefined || (Number.isSafeInteger(after) && after >= 0)) return;
  throw new RaftError(
    "ERR_INVALID_OPTION",
    `after: expected the position of an event, 0 or more, got ${inspect(after)}`,
  );
}

/**
 * Reads pages of events as they are committed, each with the position that it was to follow. A page begins later if
 * events are no longer kept.
 *
 * This is a long poll: a query waits at a peer until that peer has applied the next entry. It names the last event
 * read, so it does not matter which peer answers, or how often. After a host's restart, etcd may have been restored and
 * have a different event at the position, so that one is compared.
 */
export async function* readPages(
  session: EventSource,
  after: number | undefined,
  signal: AbortSignal | undefined,
): AsyncGenerator<{ readonly page: EventPage; readonly position: number }, void, undefined> {
  const { restarts } = session;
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
      if (position > page.last) throw beyondLast(position, page.last);
      if (page.events.length > 0) {
        yield { page, position };
        position = page.first + page.events.length - 1;
      }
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

export function compacted(position: number, first: number): RaftError {
  const message = `the events after ${position} are no longer kept; the oldest one is ${first}`;
  return new RaftError("ERR_COMPACTED", message, { firstIndex: first });
}

export function beyondLast(position: number, last: number): RaftError {
  return unknown(`there is no event ${position}, the last is ${last}`);
}

function unknown(problem: string): RaftError {
  const message = `after: ${problem}; this position belongs to another cluster, or a backup was restored`;
  return new RaftError("ERR_UNKNOWN_POSITION", message);
}

export function unlessTransient(error: unknown): undefined {
  if (error instanceof RaftError && TRANSIENT.includes(error.code)) return undefined;
  throw error;
}
