import { inspect } from "node:util";
import type { RaftError } from "../../../../base/errors/errors.ts";
import type { Proposed, QueryOptions } from "../../../../cluster/client/call-options.ts";
import type { Session } from "../../../../cluster/client/session.ts";
import type { TaskTaker } from "../../../../services/object/executor/direct-leases.ts";
import type { Exchange, Exchanged, Needs, Task, View } from "../../../../services/object/store/protocol.ts";
import type { TaskContext } from "../../../../services/object/tasks/attempt.ts";
import { RunningWorker, type WorkerHost } from "../../../../services/object/tasks/worker.ts";
import { Violation } from "../checks/violation.ts";
import type { TracedAttempt } from "./attempt-checks.ts";
import type { Shared } from "./shared.ts";

/** The process in which a worker runs. */
export interface WorkerProcess extends Pick<WorkerHost, "descriptions" | "refresh" | "directLeases"> {
  readonly id: string;
  readonly session: Session;
  /** Kills the process, and with it its workers. */
  readonly crash: () => void;
}

/** The real worker of a queue in virtual time, with a handler that is slow and unreliable until the world's clients stop. */
export class SimWorker {
  readonly name: string;
  readonly #shared: Shared;
  readonly #process: WorkerProcess;
  readonly #queue: string;
  readonly #worker: RunningWorker;
  readonly #death = new AbortController();
  /** By key and lease. */
  readonly #attempts = new Map<string, TracedAttempt>();
  /** By key, the latest lease if no handler has begun under it, and when it was requested. */
  readonly #unused = new Map<string, readonly [attempt: TracedAttempt, askedAt: number]>();
  /** While it is frozen: the events that have come due, in order. */
  #backlog: (() => void)[] | undefined;

  constructor(shared: Shared, process: WorkerProcess, queue: string, name: string) {
    const { scheduler, taskPlan } = shared;
    this.name = name;
    this.#shared = shared;
    this.#process = process;
    this.#queue = queue;
    const clock = scheduler.clock((event) => this.#deliver(event));
    const session = {
      clock,
      propose: (command: Exchange, options: QueryOptions) => this.#propose(command, options),
      read: (query: Partial<Needs>, options: QueryOptions) => this.#read(query, options),
    } as WorkerHost["session"];
    const directLeases: WorkerHost["directLeases"] = () => {
      const leases = process.directLeases();
      return leases && { offerTo: (object, taker) => leases.offerTo(object, this.#traced(taker)) };
    };
    const host = {
      session,
      directLeases,
      descriptions: process.descriptions,
      refresh: process.refresh,
      warn: () => {},
    };
    const handler = (input: unknown, context: TaskContext) => this.#handle(input, context);
    scheduler.wake();
    this.#worker = new RunningWorker(host, clock, queue, handler, taskPlan.settings, name);
    this.#worker.ended.catch((error: unknown) => this.#crashed(inspect(error)));
  }

  /** Whether it is neither dead nor frozen. */
  get isAwake(): boolean {
    return !this.#death.signal.aborted && this.#backlog === undefined;
  }

  /** Stops it at once. Its pending promises never settle, but commands that it has sent may still be applied. */
  kill(): void {
    this.#death.abort();
  }

  /** Defers its timers, replies and handlers, as a blocked event loop does. */
  freeze(ms: number): void {
    if (!this.isAwake) return;
    const backlog: (() => void)[] = [];
    const { scheduler } = this.#shared;
    this.#backlog = backlog;
    // One event at a time, so that the promises that each has settled run before the next.
    const thaw = () => {
      const event = backlog.shift();
      if (event === undefined || this.#death.signal.aborted) this.#backlog = undefined;
      else {
        scheduler.wake();
        event();
        scheduler.after(0, thaw);
      }
    };
    scheduler.after(ms, thaw);
  }

  stop(): Promise<void> {
    this.#shared.scheduler.wake();
    return this.#worker.stop();
  }

  #deliver(event: () => void): void {
    if (this.isAwake) {
      this.#shared.scheduler.wake();
      event();
    } else this.#backlog?.push(event);
  }

  async #propose(command: Exchange, options: QueryOptions): Promise<Proposed<Exchanged>> {
    const { scheduler, attempts } = this.#shared;
    const [, , , lease, , reports] = command;
    const askedAt = scheduler.world.queue.now;
    for (const report of reports)
      scheduler.check(() => attempts.reported(this.#attempts.get(`${report[0]} ${report[1]}`), report));
    const proposed = await this.#request<Proposed<Exchanged>>(options, (callOptions, resolve, reject) =>
      this.#process.session.submit(command, callOptions, resolve, reject),
    );
    for (const [key, held, state] of reports) {
      const attempt = this.#attempts.get(`${key} ${held}`);
      if (attempt !== undefined && state === "running" && proposed.result.lost.includes(key)) attempt.isRefused = true;
    }
    this.#leased(proposed.result.leased, lease, askedAt);
    return proposed;
  }

  async #read(query: Partial<Needs>, options: QueryOptions): Promise<unknown> {
    const { session } = this.#process;
    const read = await this.#request<{ answer: View; index: number }>(options, (callOptions, resolve, reject) =>
      session.submitQuery<View>(query, callOptions, (answer, index) => resolve({ answer, index }), reject),
    );
    // The worker looks for the tasks of a command whose result was lost. That lease may be about to expire.
    if (query.lease === undefined) return read;
    for (const [, key, task] of read.answer.timers)
      if ((task as Task).lease === query.lease) this.#leased([[key, task]], query.lease, Number.NEGATIVE_INFINITY);
    return read;
  }

  #traced(taker: TaskTaker): TaskTaker {
    return (tasks) => {
      const terms = this.isAwake ? taker(tasks) : undefined;
      if (terms === undefined) return undefined;
      this.#leased(tasks, terms.lease, this.#shared.scheduler.world.queue.now);
      return { ...terms, settle: (isApplied) => this.#deliver(() => terms.settle(isApplied)) };
    };
  }

  #leased(tasks: Exchanged["leased"], lease: string, askedAt: number): void {
    for (const [key, { failures = 0, group }] of tasks) {
      const exclusion = group === undefined ? key : `${this.#queue}/${group}`;
      const attempt = {
        key,
        lease,
        number: failures + 1,
        exclusion,
        worker: this,
        signal: undefined,
        outcome: undefined,
      };
      this.#attempts.set(`${key} ${lease}`, attempt);
      this.#unused.set(key, [attempt, askedAt]);
    }
  }

  #request<Result>(
    options: QueryOptions,
    send: (options: QueryOptions, resolve: (result: Result) => void, reject: (error: RaftError) => void) => void,
  ): Promise<Result> {
    const signal = AbortSignal.any([this.#death.signal, ...(options.signal ? [options.signal] : [])]);
    return new Promise((resolve, reject) => {
      const failed = (error: RaftError) => {
        if (error.code === "ERR_MACHINE_THREW") this.#crashed(`the object store: ${error.message}`);
        this.#deliver(() => reject(error));
      };
      send({ ...options, signal }, (result) => this.#deliver(() => resolve(result)), failed);
    });
  }

  async #handle(input: unknown, context: TaskContext): Promise<unknown> {
    const { scheduler, attempts, ledger, object, taskPlan: plan } = this.#shared;
    const { world, draw } = scheduler;
    const { key, signal } = context;
    const [attempt, askedAt = 0] = this.#unused.get(key) ?? [];
    this.#unused.delete(key);
    scheduler.check(() => attempts.started(attempt, context));
    if (attempt === undefined) return undefined;
    signal.addEventListener("abort", () => {
      const isEarly = signal.reason.code === "ERR_ABORTED" && world.queue.now < askedAt + plan.settings.leaseMs / 2;
      if (isEarly) scheduler.check(() => attempts.lostEarly(attempt, ledger.tasks.get(key)));
    });
    const fate = world.clients.isStopped ? "works" : draw.weighted(plan.fates);
    world.hash.addText(`${this.name} ${key} ${fate}`);
    if (fate === "kills") scheduler.after(draw.skewed([0, plan.workMs]), this.#process.crash);
    await new Promise<void>((resolve) => {
      // One that ignored its signal would hold its slot for a minute, which is longer than most runs.
      if (fate === "hangs" || fate === "kills") signal.addEventListener("abort", () => resolve());
      else scheduler.after(draw.skewed([0, plan.workMs]), () => this.#deliver(resolve));
    });
    let outcome: TracedAttempt["outcome"] = "failed";
    try {
      if (fate !== "works") throw new Error("a simulated failure");
      const result = object.workload.queues?.[this.#queue]?.(input as never, context);
      outcome = "succeeded";
      return result;
    } finally {
      if (!signal.aborted) attempt.outcome = outcome;
    }
  }

  #crashed(message: string): void {
    this.#shared.scheduler.report(new Violation("no crash of the code", `${this.name}: ${message}`));
  }
}
