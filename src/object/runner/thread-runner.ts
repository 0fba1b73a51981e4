import { MessageChannel } from "node:worker_threads";
import { RaftError } from "../../base/errors.ts";
import { appFlags } from "../../threads/app-flags.ts";
import { createMachineCalls, MachineCalls } from "../../threads/machine-calls.ts";
import { Preloads } from "../../threads/preloads.ts";
import { SupervisedThread, type ThreadExit } from "../../threads/supervised-thread.ts";
import type { Cursor } from "../store/protocol.ts";
import { hasThrown } from "./invoke.ts";
import {
  type Aside,
  type Batch,
  type Invocation,
  type Outcome,
  type Runner,
  RunnerLost,
  type Source,
  type Update,
  type Visibility,
  type Work,
} from "./runner.ts";
import {
  type Lookup,
  NO_CALL,
  type RunnerData,
  type RunnerReply,
  type RunnerRequest,
  type SentDescriptions,
} from "./thread-protocol.ts";
import { receiveThrown, type SentThrown } from "./thrown.ts";

/** How long a call may take once the app is stopping, if `stuckMs` sets no limit. */
const STOPPING_STUCK_MS = 10_000;

export interface ThreadRunnerOptions extends Pick<RunnerData, "module" | "isMany" | "argument" | "cacheBytes"> {
  /** How long the user's code may run at a time; 0 for no limit. */
  readonly stuckMs: number;
  /** Called when the thread exits unexpectedly. */
  readonly onLost: (error: RaftError) => void;
}

/** Runs methods in a dedicated thread. If a method hangs or kills the thread, the next `run` starts a new one. */
export class ThreadRunner implements Runner {
  readonly #options: ThreadRunnerOptions;
  readonly #preloads = new Preloads(appFlags().preloads);
  /** The requests without a reply, in order. */
  readonly #waiting: { readonly resolve: (reply: RunnerReply) => void; readonly reject: (lost: RunnerLost) => void }[] =
    [];
  #stuckMs: number;
  #thread: SupervisedThread<RunnerReply | Lookup, RunnerRequest> | undefined;
  /** That of the running batch. */
  #source: Source | undefined;
  #isClosed = false;

  constructor(options: ThreadRunnerOptions) {
    this.#options = options;
    this.#stuckMs = options.stuckMs;
  }

  /** Starts the thread. @throws RaftError `ERR_MACHINE_MODULE` if the class cannot be loaded or replicated. */
  async start(): Promise<SentDescriptions> {
    if (this.#isClosed) throw stopped();
    this.#spawn();
    const reply = await this.#send(["describe"]).catch((lost: RunnerLost) => {
      const cause = this.#preloads.blame(lost.error);
      throw new RaftError("ERR_MACHINE_MODULE", `${this.#options.module} cannot be loaded: ${cause.message}`, {
        cause,
      });
    });
    if ("result" in reply) {
      this.#preloads.haveWorked();
      return reply.result as SentDescriptions;
    }
    await this.#terminate();
    const error = receiveThrown(reply.failure) as RaftError;
    if (!reply.mayLoadOnRetry) throw error;
    this.#preloads.need(error);
    return this.start();
  }

  async update({ changes, pages }: Update): Promise<void> {
    if (this.#thread !== undefined) await this.#request(["update", { changes, pages }]);
  }

  async uncached(objects: readonly string[]): Promise<readonly Cursor[]> {
    return this.#thread === undefined ? [] : this.#request(["uncached", objects]);
  }

  async run(work: Work, source?: Source): Promise<Batch> {
    this.#source = source;
    if (this.#thread === undefined) await this.start();
    const batch = await this.#request<Batch>(["run", { ...work, calls: work.calls.map(invocationOf) }]);
    return { ...batch, outcomes: batch.outcomes.map(receiveOutcome) };
  }

  async peek(calls: readonly Invocation[], visibility: Visibility): Promise<readonly Outcome[]> {
    if (this.#thread === undefined) return [];
    return (await this.#request<Outcome[]>(["peek", calls.map(invocationOf), visibility])).map(receiveOutcome);
  }

  async runAside(calls: readonly Invocation[], pages: Update["pages"]): Promise<Aside> {
    if (this.#thread === undefined) return { outcomes: [], missing: [] };
    const { outcomes, missing } = await this.#request<Aside>(["runAside", calls.map(invocationOf), pages]);
    return { outcomes: outcomes.map(receiveOutcome), missing };
  }

  keep(): void {
    // If the thread has died, the next one loads the committed state.
    this.#request(["keep"]).catch(() => {});
  }

  async rollBack(): Promise<void> {
    await this.#request(["rollBack"]).catch(() => {});
  }

  hurry(): void {
    if (this.#stuckMs > 0) return;
    this.#stuckMs = STOPPING_STUCK_MS;
    this.#thread?.watch(this.#stuckMs);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#terminate();
  }

  async #terminate(): Promise<void> {
    if (this.#thread === undefined) return;
    this.#thread.error ??= stopped();
    await this.#thread.terminate();
  }

  async #request<Result>(request: RunnerRequest): Promise<Result> {
    const reply = await this.#send(request);
    if ("failure" in reply) throw receiveThrown(reply.failure);
    return reply.result as Result;
  }

  #send(request: RunnerRequest): Promise<RunnerReply> {
    return new Promise((resolve, reject) => {
      if (this.#thread === undefined) throw new RunnerLost(undefined, stopped());
      this.#waiting.push({ resolve, reject });
      this.#thread.send(request);
    });
  }

  #spawn(): void {
    const { module, isMany, argument, cacheBytes } = this.#options;
    const memory = createMachineCalls(1);
    const calls = new MachineCalls(memory, 0);
    calls.enter("none", NO_CALL);
    const thread = "the object's thread";
    const { port1: port, port2: ownPort } = new MessageChannel();
    const word = new Int32Array(new SharedArrayBuffer(4));
    const answer = async ({ query }: Lookup) => {
      ownPort.postMessage(await this.#source?.read(query));
      Atomics.store(word, 0, 1);
      Atomics.notify(word, 0);
    };
    this.#thread = new SupervisedThread<RunnerReply | Lookup, RunnerRequest>({
      ...{ module: "object/runner/runner-thread", name: "object", calls, stuckMs: this.#stuckMs },
      data: { module, isMany, argument, cacheBytes, calls: memory, answers: { port, word } } satisfies Omit<
        RunnerData,
        "leftOut"
      >,
      transferList: [port],
      preloads: this.#preloads,
      wording: {
        thread,
        uncaught: ["ERR_MACHINE_THREW", `${thread} crashed`],
        stuck: (stuckMs) => `${thread} was terminated: its code did not return within stuckMs, ${stuckMs} ms`,
      },
      onMessage: (message) => ("query" in message ? void answer(message) : this.#waiting.shift()?.resolve(message)),
      onExit: (exit) => this.#onExit(exit),
    });
  }

  #onExit({ code, error: known, call: { index } }: ThreadExit): void {
    this.#thread = undefined;
    const error = known ?? new RaftError("ERR_MACHINE_THREW", `the object's thread exited with code ${code}`);
    const lost = new RunnerLost(index === NO_CALL ? undefined : index, error);
    for (const { reject } of this.#waiting.splice(0)) reject(lost);
    if (error.code !== "ERR_STOPPED") this.#options.onLost(error);
  }
}

function invocationOf({ object, method, isBuiltin, args, isRead, idempotency }: Invocation): Invocation {
  return { object, method, isBuiltin, args, isRead, idempotency };
}

function receiveOutcome(outcome: Outcome): Outcome {
  return hasThrown(outcome) ? { thrown: receiveThrown(outcome.thrown as SentThrown) } : outcome;
}

function stopped(): RaftError {
  return new RaftError("ERR_STOPPED", "the replicated object was stopped");
}
