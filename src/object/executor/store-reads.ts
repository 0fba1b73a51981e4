import type { Session } from "../../client/session.ts";
import type { KeyedTimer, Query, TimerPage } from "../store/protocol.ts";
import { gated } from "./archive-gate.ts";
import type { WatchedSession } from "./store-watch.ts";

type Reader = Pick<Session, "read">;

/** The store's answer to a query, which is linearizable by default. @throws RaftError as `Session.read` does. */
export async function ask<Answer>(
  session: Reader,
  query: Query,
  options?: Parameters<Reader["read"]>[1],
): Promise<Answer> {
  return (await session.read<Answer>(query, options)).answer;
}

/** The timers or tasks of all pages of a query. Each page is read linearizably, and passes the gate. */
export async function* allTimers(
  session: WatchedSession,
  query: Query & { ask: "timers" | "failed tasks" },
): AsyncGenerator<KeyedTimer> {
  const read = (from: string) => gated(session, {}, () => ask<TimerPage>(session, { ...query, from }));
  for (let from: string | undefined = query.from; from !== undefined; ) {
    const page: TimerPage = await read(from);
    yield* page.timers;
    from = page.next;
  }
}
