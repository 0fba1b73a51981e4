import type { Session } from "../../../cluster/client/session.ts";
import type { Backlog, KeyedTimer, Query, TimerPage } from "../store/protocol.ts";
import { gated } from "./archive-gate.ts";
import type { WatchedSession } from "./store-watch.ts";

export type Reader = Pick<Session, "read">;

/** The store's answer to a query, which is linearizable by default. @throws RaftError as `Session.read` does. */
export async function ask<Answer>(
  session: Reader,
  query: Query,
  options?: Parameters<Reader["read"]>[1],
): Promise<Answer> {
  return (await session.read<Answer>(query, options)).answer;
}

/** Reads the queues a page at a time, so that a replica is never busy for long. The reads are local by default. */
export async function fetchBacklog(session: Reader, options?: Parameters<Reader["read"]>[1]): Promise<Backlog> {
  const queues: Backlog["queues"][number][] = [];
  for (let from = ""; ;) {
    const answer = await ask<Backlog>(session, { ask: "backlog", from }, { consistency: "local", ...options });
    for (const queue of answer.queues) queues.push(queue);
    if (answer.next === undefined) return { ...answer, queues };
    from = answer.next;
  }
}

/** By page, the `CommitFeed.erasureEpoch` in which it was requested. */
const epochs = new WeakMap<object, object | undefined>();

/** Like {@link ask}, for a page of events or entries. Its reader checks {@link isOutdated} before it passes on each. */
export async function readErasable<Page extends { readonly erasures?: number }>(
  session: WatchedSession,
  query: Query,
  options?: Parameters<Reader["read"]>[1],
): Promise<Page> {
  const feed = session.commitFeed?.();
  const requestedIn = feed?.erasureEpoch;
  const page = await ask<Page>(session, query, options);
  const isCurrent = feed?.erasureEpoch === requestedIn;
  feed?.sawErasures(page.erasures);
  epochs.set(page, isCurrent ? feed?.erasureEpoch : requestedIn);
  return page;
}

/** Whether this process has learnt of an erasure that the page may not reflect. */
export function isOutdated(session: WatchedSession, page: object): boolean {
  return epochs.get(page) !== session.commitFeed?.()?.erasureEpoch;
}

/** The timers or tasks of all pages of a query. Each page is read linearizably, and passes the gate. */
export async function* allTimers(
  session: WatchedSession,
  query: Query & { ask: "timers" | "failed tasks" },
): AsyncGenerator<KeyedTimer> {
  const read = (from: string) => gated(session, {}, () => ask<TimerPage>(session, { ...query, from }));
  for (let from: string | undefined = query.from; from !== undefined;) {
    const page: TimerPage = await read(from);
    yield* page.timers;
    from = page.next;
  }
}
