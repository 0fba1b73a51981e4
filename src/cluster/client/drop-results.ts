import type { RaftError } from "../../base/errors/errors.ts";
import { sleep } from "../../base/time/clock.ts";
import { ACKNOWLEDGEMENTS, packSessionCommand, type SessionHeader } from "../../machine/sessions.ts";
import { wholeOf } from "../../raft/entry.ts";
import { Call, DEFAULT_OPTIONS, type Pipeline } from "./call.ts";
import type { SessionHost } from "./session-options.ts";

/** How long a client that has lost a reply, as in a change of leadership, has to fetch the result again. */
const GRACE_MS = 1_000;

/**
 * Drops the results that all sessions have cached so far, as far as they may hold data. A client acknowledges a result only
 * with its next command, which an idle, blocked or dead one does not send. So this acknowledges on their behalf.
 *
 * The sessions stay, and no command is applied twice. One that is resent after its result was dropped fails with
 * `ERR_SESSION_CONFLICT` and the outcome `applied`.
 * @throws RaftError as `Session` does.
 */
export async function dropResults(host: SessionHost, signal: AbortSignal): Promise<void> {
  const { proposer, retryMs } = host;
  const options = { ...DEFAULT_OPTIONS, retryMs, signal, timeoutMs: Number.POSITIVE_INFINITY };
  const headers = await new Promise<readonly SessionHeader[]>((resolve, reject) =>
    host.submitQuery(ACKNOWLEDGEMENTS, { ...options, kind: "linearizable" }, resolve, reject),
  );
  if (headers.length === 0) return;
  await sleep(proposer.clock, GRACE_MS, signal);
  // These entries are idempotent and have no sequence numbers, so they need no window.
  const pipeline: Pipeline = { refusals: 0, onAbandoned: () => false, onRefused: () => false, onDone() {} };
  const send = (header: SessionHeader) =>
    new Promise((resolve, reject) => {
      const data = wholeOf(packSessionCommand(header, new Uint8Array()));
      proposer.submit(new Call(data, { ...options, pipeline }, proposer.clock.now(), resolve, reject, 0));
    }).catch((error: RaftError) => {
      // The table has applied the acknowledgement, or no longer has the session.
      if (error.code !== "ERR_SESSION_CONFLICT" && error.code !== "ERR_SESSION_EXPIRED") throw error;
    });
  await Promise.all(headers.map(send));
}
