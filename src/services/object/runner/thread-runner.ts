import { MessageChannel } from "node:worker_threads";
import { RaftError } from "../../../base/errors/errors.ts";
import { appFlags } from "../../../base/system/app-flags.ts";
import { createMachineCalls, describeOverrun, MachineCalls } from "../../../cluster/threads/machine-calls.ts";
import { Preloads } from "../../../cluster/threads/preloads.ts";
import { isOutOfMemory, SupervisedThread, type ThreadExit } from "../../../cluster/threads/supervised-thread.ts";
import type { Cursor } from "../store/protocol.ts";
import { hasThrown } from "./invoke.ts";
import {
  type Aside,
  type AsideWork,
  type Batch,
  hasOneItem,
  type Invocation,
  type Outcome,
  type Peeked,
  type Runner,
  RunnerLost,
  type Source,
  type Update,
  type Visibility,
  type Work,
} from "./runner.ts";
import {
  type Lookup,
  NO_REQUEST,
  type RunnerData,
  type RunnerReply,
  type RunnerRequest,
  type SentDescriptions,
} from "./thread-protocol.ts";
import { receiveThrown, type SentThrown } from "./thrown.ts";

/** How long a call may take once the app is stopping, if `stuckMs` sets no limit. */
const STOPPING_STUCK_MS = 10_000;
/** How long an idle thread may take to hand over its console output. */
const STOP_MS = 3_000;

export interface ThreadRunnerOptions extends Pick<RunnerData, "module" | "isMany" | "argument" | "cacheBytes"> {
  /** How long the user's code may run at a time; 0 for no limit. */
  readonly stuckMs: number;
  readonly reuseThreads?: boolean | undefined;
  /** See `Backend.wallOffsetMs`. Default: 0. */
  readonly wallOffsetMs?: () => number;
  /** Called when the thread exits unexpectedly. */
  readonly onLost: (error: RaftError) => void;
}

/** A request without a reply. */
interface Pending {
  readonly request: RunnerRequest;
  readonly resolve: (reply: RunnerReply) => void;
  readonly reject: (lost: RunnerLost) => void;
}

/** Runs methods in a dedicated thread. If a method hangs or kills the thread, the next method starts a new one. */
export class ThreadRunner implements Runner {
  readonly #options: ThreadRunnerOptions;
  readonly #preloads: Preloads;
  /** In order, so the thread serves the first. */
  readonly #waiting: Pending[] = [];
  readonly #wallOffset = new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT));
  #stuckMs: number;
  #thread: SupervisedThread<RunnerReply | Lookup, RunnerRequest> | undefined;
  #source: Source | undefined;
  /** Whether the thread has completed an item, which may have left much in its heap. */
  #hasWorked = false;
  /** The loss of an idle thread, which the next batch reports. Deferred code of an undone run may be the cause. */
  #unreported: RunnerLost | undefined;
  #isClosed = false;

  constructor(options: ThreadRunnerOptions) {
    this.#options = options;
    this.#preloads = new Preloads(appFlags().preloads, options.reuseThreads ? options.module : undefined);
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
    const lost = this.#unreported;
    this.#unreported = undefined;
    if (lost !== undefined) throw lost;
    this.#source = source;
    if (this.#thread === undefined) await this.start();
    const batch = await this.#request<Batch>(["run", { ...work, calls: work.calls.map(invocationOf) }]);
    this.#hasWorked ||= batch.outcomes.length + batch.timers > 0;
    return { ...batch, outcomes: batch.outcomes.map(receiveOutcome) };
  }

  async peek(calls: readonly Invocation[], visibility: Visibility): Promise<Peeked> {
    if (this.#thread === undefined) return [];
    const peeked = await this.#request<Peeked>(["peek", calls.map(invocationOf), visibility]);
    return peeked.map(([position, outcome, ms]) => [position, receiveOutcome(outcome), ms]);
  }

  async runAside(work: AsideWork, source?: Source): Promise<Aside> {
    this.#source = source;
    if (this.#thread === undefined) await this.start();
    const aside = await this.#request<Aside>(["runAside", { ...work, calls: work.calls.map(invocationOf) }]);
    return { ...aside, outcomes: aside.outcomes.map(receiveOutcome) };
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

  async close(): Promise<void> {
    this.#isClosed = true;
    const thread = this.#thread;
    const isIdle = this.#waiting.every(({ request: [kind] }) => kind === "keep");
    if (thread === undefined || thread.error !== undefined || !isIdle) return this.#terminate();
    thread.error = stopped();
    await thread.requestStop(STOP_MS);
    await thread.release();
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
      if (this.#thread === undefined) throw new RunnerLost("unknown", stopped());
      this.#waiting.push({ request, resolve, reject });
      this.#wallOffset[0] = this.#options.wallOffsetMs?.() ?? 0;
      this.#thread.send(request);
    });
  }

  #spawn(): void {
    const { module, isMany, argument, cacheBytes, reuseThreads } = this.#options;
    const memory = createMachineCalls(1);
    const calls = new MachineCalls(memory, 0);
    calls.enter("none", NO_REQUEST);
    const thread = "the object's thread";
    let stuckAt: number | undefined;
    const { port1: port, port2: ownPort } = new MessageChannel();
    const word = new Int32Array(new SharedArrayBuffer(4));
    const answer = async ({ query }: Lookup) => {
      ownPort.postMessage(await this.#source?.read(query));
      Atomics.store(word, 0, 1);
      Atomics.notify(word, 0);
    };
    this.#thread = new SupervisedThread<RunnerReply | Lookup, RunnerRequest>({
      module: "services/object/runner/runner-thread",
      name: "object",
      calls,
      stuckMs: this.#stuckMs,
      data: {
        module,
        isMany,
        argument,
        cacheBytes,
        calls: memory,
        answers: { port, word },
        wallOffset: this.#wallOffset,
      } satisfies Omit<RunnerData, "leftOut">,
      transferList: [port],
      reuseThreads,
      imports: module,
      preloads: this.#preloads,
      wording: {
        thread,
        uncaught: ["ERR_MACHINE_THREW", `${thread} crashed`],
        during: () => "",
        stuck: (stuckMs, call) => {
          stuckAt = calls.count;
          if (call.call === "load") return `${thread} was terminated: loading ${describeOverrun(call, stuckMs)}`;
          return `${thread} was terminated: its code did not return within stuckMs, ${stuckMs} ms`;
        },
      },
      onMessage: (message) => ("query" in message ? void answer(message) : this.#waiting.shift()?.resolve(message)),
      onExit: (exit) => this.#onExit(exit, stuckAt !== undefined && stuckAt !== calls.count),
    });
  }

  /** @param hasMovedOn whether the code that counted as stuck has returned before the thread was terminated. */
  #onExit(exit: ThreadExit, hasMovedOn: boolean): void {
    this.#thread = undefined;
    const error = exit.error ?? new RaftError("ERR_MACHINE_THREW", `the object's thread exited with code ${exit.code}`);
    const waiting = this.#waiting.splice(0);
    const isAttributable = exit.call.index !== NO_REQUEST && !hasMovedOn;
    for (const [at, { request, reject }] of waiting.entries()) {
      reject(
        new RunnerLost(
          !isAttributable ? "unknown" : at > 0 ? "other" : culpritOf(request, exit, this.#hasWorked),
          error,
        ),
      );
    }
    this.#hasWorked = false;
    const isReported = waiting.some(
      ({ request: [kind] }) => kind !== "keep" && kind !== "rollBack" && kind !== "uncached",
    );
    if (!isReported && error.code !== "ERR_STOPPED") this.#unreported = new RunnerLost("unknown", error);
    if (error.code !== "ERR_STOPPED") this.#options.onLost(error);
  }
}

/** Which item has killed the thread while it served this request. */
function culpritOf(request: RunnerRequest, { call, error }: ThreadExit, hasWorked: boolean): RunnerLost["culprit"] {
  // The last allocation need not be that of the item which has filled the heap.
  if (isForOneItem(request)) return isOutOfMemory(error) && hasWorked ? "unknown" : 0;
  return call.call === "apply" && !isOutOfMemory(error) ? call.index : "unknown";
}

function isForOneItem([kind, work]: RunnerRequest): boolean {
  if (kind === "peek") return work.length === 1;
  if (kind === "runAside") return work.calls.length === 1;
  return kind === "run" && hasOneItem(work);
}

function invocationOf({ object, method, isBuiltin, args, isRead, idempotency, by }: Invocation): Invocation {
  return { object, method, isBuiltin, args, isRead, idempotency, by };
}

function receiveOutcome(outcome: Outcome): Outcome {
  return hasThrown(outcome) ? { thrown: receiveThrown(outcome.thrown as SentThrown) } : outcome;
}

function stopped(): RaftError {
  return new RaftError("ERR_STOPPED", "the replicated object was stopped");
}
