import { inspect } from "node:util";
import type { QueryOptions } from "../actors/client/call-options.ts";
import type { Restarts } from "../actors/client/restarts.ts";
import type { Session } from "../actors/client/session.ts";
import { RaftError, type RaftErrorCode } from "../base/errors.ts";
import { delay } from "../timers.ts";
import type { EventPage, Query } from "./store/protocol.ts";
import type { Classes } from "./values/classes.ts";
import { deserialize } from "./values/copy.ts";

/** How long one peer is asked, in milliseconds: it may have been cut off from the others. */
const PATIENCE_MS = 1_000;
/** The pause before a query is repeated. */
const RETRY_MS = 20;

/** The errors of a cluster that is away or busy. A reader waits for as long as they last. */
const TRANSIENT: readonly RaftErrorCode[] = ["ERR_TIMEOUT", "ERR_NOT_LEADER", "ERR_PEER_DOWN", "ERR_OVERLOADED"];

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
 * @param restarts those of a host. After one, etcd may have been restored and have another event at the position.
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
  const ask = async (position: number | undefined, options: QueryOptions) => {
    const query: Query = { ask: "events", after: position };
    const { answer, index } = await session.read<EventPage>(query, { ...options, ...(signal && { signal }) });
    return { ...answer, index };
  };
  const insist = async (position: number | undefined) => {
    for (; ; await delay(RETRY_MS)) {
      const page = await ask(position, {}).catch(unlessTransient);
      if (page !== undefined) return page;
    }
  };
  /** Undefined if the event is not kept. */
  const textAt = async (position: number) => {
    const page = await insist(position - 1);
    return page.first === position ? page.events[0] : undefined;
  };
  try {
    let page = await insist(after);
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
      const isMore = position < page.last;
      const { index } = page;
      const next = { consistency: "local", minIndex: isMore ? index : index + 1, timeoutMs: PATIENCE_MS } as const;
      page = (await ask(position, next).catch(unlessTransient)) ?? (await insist(position));
      if (checkedAt === restarts?.count || lastText === undefined) continue;
      checkedAt = restarts?.count;
      if (((await textAt(position)) ?? lastText) !== lastText) throw unknown(`event ${position} is now another one`);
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
