import type { Supervisor } from "../../actors/app/supervisor.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { delay } from "../../timers.ts";
import { type Attempt, commandOf, type History } from "./attempts.ts";
import type { Figures } from "./figures.ts";

/** The clients' timeout. It is shorter than a fault lasts, so that clients also send commands during the fault. */
const TIMEOUT_MS = 750;
/** The timeout of a single command. In slow motion, it may have to wait for an election. */
const SINGLE_TIMEOUT_MS = 30_000;
/** How long a client waits after a command was refused. */
const PAUSE_MS = 10;

/** A running client. */
export interface Client {
  readonly history: History;
  /** Resolves when the client has stopped, after the signal is aborted. Rejects on an unexpected error. */
  readonly done: Promise<void>;
}

/** Starts a client that proposes commands sequentially and records the outcome of each. */
export function startClient(supervisor: Supervisor, client: string, figures: Figures, signal: AbortSignal): Client {
  const attempts: Attempt[] = [];
  return { history: { client, attempts }, done: work(supervisor, client, attempts, figures, signal) };
}

/** Starts a client that proposes one command. */
export function startSingle(supervisor: Supervisor, client: string, figures: Figures): Client {
  const attempts: Attempt[] = [];
  const done = propose(supervisor, commandOf(client, 0), SINGLE_TIMEOUT_MS).then((attempt) => {
    attempts.push(attempt);
    figures.onAttempt(attempt);
  });
  return { history: { client, attempts }, done };
}

async function work(
  supervisor: Supervisor,
  client: string,
  attempts: Attempt[],
  figures: Figures,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const attempt = await propose(supervisor, commandOf(client, attempts.length), TIMEOUT_MS);
    attempts.push(attempt);
    figures.onAttempt(attempt);
    if (attempt.outcome === "refused") await delay(PAUSE_MS);
  }
}

async function propose(supervisor: Supervisor, command: unknown, timeoutMs: number): Promise<Attempt> {
  try {
    const { index, term } = await supervisor.propose(command, { timeoutMs });
    return { outcome: "acked", index, term };
  } catch (error) {
    if (!(error instanceof RaftError)) throw error;
    if (error.outcome === "unknown") return { outcome: "unknown" };
    if (error.outcome === "not-applied") return { outcome: "refused" };
    // The command was applied and the state machine threw, which it never should.
    throw error;
  }
}
