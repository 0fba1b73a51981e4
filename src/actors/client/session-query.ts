import type { PeerId } from "../../raft/message.ts";
import { askPatiently } from "./ask-patiently.ts";
import type { QueryOptions } from "./call-options.ts";
import { invalidFreshness, invalidTimeout } from "./call-options.ts";
import type { SessionHost } from "./session-options.ts";
import type { CallResult } from "./waiting-call.ts";

/** The wait for an answer doubles with each attempt, up to this many times the first wait. */
const MAX_BACKOFF = 8;

/** The session that asks. */
interface Asker {
  readonly client: string | undefined;
  readonly via: readonly PeerId[] | undefined;
  /** The latest entry whose effects it has seen. */
  readonly seen: number;
}

/** Asks the state machine, repeatedly if there is no answer. The answer reflects everything that the session has seen. */
export async function queryInSession(
  host: SessionHost,
  query: unknown,
  options: Omit<QueryOptions, "client">,
  { client, via: route, seen }: Asker,
): Promise<CallResult> {
  const { timeoutMs = host.defaultTimeoutMs, consistency = "linearizable", minIndex: least = 0, signal } = options;
  const invalid = invalidTimeout(timeoutMs) ?? invalidFreshness(options);
  if (invalid !== undefined) throw invalid;
  const via = options.via ?? route;
  // A linearizable answer reflects it anyway. Without an index the query can share a message with those of other sessions.
  // So does any answer of a host's replica, except for entries that etcd has lost, for which the query would wait for ever.
  const minIndex = consistency === "linearizable" || host.restarts !== undefined ? least : Math.max(least, seen);
  return askPatiently((ms) => host.query(query, { signal, client, timeoutMs: ms, consistency, via, minIndex }), {
    timeoutMs,
    retryMs: host.retryMs,
    longestMs: host.retryMs * MAX_BACKOFF,
  });
}
