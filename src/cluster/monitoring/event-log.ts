import type { RaftError } from "../../base/errors/errors.ts";
import type { ClusterEvent } from "./cluster-event.ts";
import { type Logger, logEvent } from "./logger.ts";

/** The errors with which a release fails on every peer alike. */
const OF_RELEASE: ReadonlySet<RaftError["code"] | undefined> = new Set([
  "ERR_MACHINE_MODULE",
  "ERR_MACHINE_THREW",
  "ERR_INVALID_OPTION",
  "ERR_BUNDLED",
] as const);

/** Logs a cluster's events. A refused start gives its reason once, as its error, and not as a failure of each peer. */
export class EventLog {
  readonly #logger: Logger | undefined;
  /** The failures that may be the reason for which the pending start is refused. Undefined if none is pending. */
  #held: ClusterEvent[] | undefined;

  constructor(logger: Logger | undefined) {
    this.#logger = logger;
  }

  take(event: ClusterEvent): void {
    if (this.#logger === undefined) return;
    if (this.#held !== undefined && OF_RELEASE.has(failureOf(event))) this.#held.push(event);
    else logEvent(this.#logger, event);
  }

  /** @param start must reject only once its peers have stopped, and their events were taken. */
  async duringStart<Result>(start: () => Promise<Result>): Promise<Result> {
    const held: ClusterEvent[] = [];
    let refusal: RaftError | undefined;
    this.#held = held;
    try {
      return await start();
    } catch (error) {
      refusal = error as RaftError;
      throw error;
    } finally {
      this.#held = undefined;
      for (const event of held) if (failureOf(event) !== refusal?.code) this.take(event);
    }
  }
}

function failureOf(event: ClusterEvent): RaftError["code"] | undefined {
  return event.type === "crash" || event.type === "given-up" ? event.error?.code : undefined;
}
