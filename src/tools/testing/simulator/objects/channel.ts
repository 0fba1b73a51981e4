import type { RaftError } from "../../../../base/errors/errors.ts";
import type { Proposed, QueryOptions } from "../../../../cluster/client/call-options.ts";
import type { Session } from "../../../../cluster/client/session.ts";
import type { Channel } from "../../../../services/object/executor/store-client.ts";
import type { Command, Query } from "../../../../services/object/store/protocol.ts";
import { Violation } from "../checks/violation.ts";
import type { SimApp } from "../sim-app.ts";
import type { SimPeer } from "../sim-peer.ts";
import type { Scheduler } from "./scheduler.ts";

/** The share of local queries that go to one random peer, which may lag. */
const PINNED_QUERIES = 0.3;

/** An executor's session, whose promises settle in step with virtual time. */
export class SimChannel implements Channel {
  readonly #scheduler: Scheduler;
  readonly #app: SimApp;
  /** Abort the requests in flight, and say whether each is a command. Local reads may bypass the executor's cycle. */
  readonly #requests = new Map<AbortController, boolean>();

  /** @param late see `ObjectPlan`. */
  constructor(scheduler: Scheduler, late: number) {
    const { world, draw } = scheduler;
    this.#scheduler = scheduler;
    this.#app = world.startApp({ draw, retryMs: world.plan.retryMs, stalls: late, drop: 0 });
  }

  /** The workers of an app share it with the executor. */
  get session(): Session {
    return this.#app.session;
  }

  propose(command: Command, { timeoutMs }: { readonly timeoutMs: number }): Promise<Proposed> {
    return this.#request<Proposed>(true, (signal, resolve, reject) =>
      this.#app.session.submit(command, { timeoutMs, signal }, resolve, reject),
    );
  }

  read(query: Query, options: QueryOptions): Promise<{ answer: unknown; index: number }> {
    const { world, draw } = this.#scheduler;
    // The final check of liveness must not depend on a peer that is still catching up.
    const running = world.clients.isStopped ? [] : world.peers.filter(({ isUp }) => isUp);
    const isPinned = options.consistency === "local" && running.length > 0 && draw.chance(PINNED_QUERIES);
    const route = isPinned && { via: [(draw.shuffled(running)[0] as SimPeer).id] };
    return this.#request(false, (signal, resolve, reject) => {
      const answered = (answer: unknown, index: number) => resolve({ answer, index });
      this.#app.session.submitQuery(query, { ...options, ...route, signal }, answered, reject);
    });
  }

  /** Drops the requests in flight, whose promises never settle. Attempts that were sent may still be applied. */
  abandon(): void {
    const aborts = [...this.#requests.keys()];
    this.#requests.clear();
    for (const abort of aborts) abort.abort();
  }

  /** Ends the session with its app. */
  close(): void {
    this.abandon();
    this.#app.kill();
  }

  #request<Result extends { readonly index: number }>(
    isCommand: boolean,
    send: (signal: AbortSignal, resolve: (result: Result) => void, reject: (error: RaftError) => void) => void,
  ): Promise<Result> {
    const scheduler = this.#scheduler;
    const report = (message: string) => scheduler.report(new Violation("no crash of the code", message));
    if (isCommand && [...this.#requests.values()].includes(true)) report("two commands are in flight");
    const abort = new AbortController();
    this.#requests.set(abort, isCommand);
    const settle = (outcome: () => void) => {
      if (!this.#requests.delete(abort)) return;
      scheduler.wake();
      outcome();
    };
    return new Promise((resolve, reject) => {
      const succeeded = (result: Result) => {
        scheduler.world.clients.finished(result.index);
        settle(() => resolve(result));
      };
      const failed = (error: RaftError) => {
        if (error.code === "ERR_MACHINE_THREW") report(`the object store: ${error.message}`);
        settle(() => reject(error));
      };
      send(abort.signal, succeeded, failed);
    });
  }
}
