import type { MessagePort } from "node:worker_threads";
import { type ErrorData, fromErrorData } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { messageOf } from "../../base/errors/thrown.ts";
import { withTimeout } from "../../base/time/with-timeout.ts";
import { OWN_THREAD } from "../../machine/loading/typescript.ts";
import { clearTimeout, nextIteration, setTimeout } from "../../timers.ts";
import { isPausedInDebugger } from "./debugger.ts";
import type { ThreadLease } from "./idle-threads.ts";
import { type CurrentCall, describeCall, describeOverrun, type MachineCalls } from "./machine-calls.ts";
import type { Preloads } from "./preloads.ts";
import { type RunOptions, startRun, type ThreadModule } from "./thread.ts";
import { watchCalls } from "./watchdog.ts";

/** How long a thread with a stuck call may take to exit, in milliseconds. Node.js ends JavaScript at once. */
const EXIT_MS = 2_000;

/** The messages from a thread that {@link SupervisedThread} handles itself. */
export type ThreadReport =
  /** Precedes an uncaught error, of which the `error` event of a worker would keep only the message. */
  | { readonly kind: "failed"; readonly error: ErrorData }
  /** A stopping thread is still at work. */
  | { readonly kind: "progress" }
  /** Answers the message `stop`. */
  | { readonly kind: "stopped" };

/** How a thread has ended. */
export interface ThreadExit {
  readonly code: number;
  /** See {@link SupervisedThread.error}. */
  readonly error: RaftError | undefined;
  /** The call of the user's code that was running. */
  readonly call: CurrentCall;
}

/** Whether a thread has exited because its heap was full. */
export function isOutOfMemory(error: RaftError | undefined): boolean {
  return (error?.cause as NodeJS.ErrnoException | undefined)?.code === "ERR_WORKER_OUT_OF_MEMORY";
}

/** Whether a thread hung or ran out of memory. That is a crash even during a stop, which cannot have caused it. */
export function isRunaway(error: RaftError | undefined): error is RaftError {
  return error?.code === "ERR_MACHINE_STUCK" || isOutOfMemory(error);
}

/** The wording of a thread's errors. The defaults suit a replica of a state machine. */
interface Wording {
  /** Precedes "cannot be started". */
  readonly thread: string;
  /** The code for an uncaught error, and the text that precedes its message. */
  readonly uncaught: readonly [code: RaftError["code"], text: string];
  /** Follows the message of an uncaught error, such as that of a full heap. */
  readonly during: (call: CurrentCall) => string;
  readonly stuck: (stuckMs: number, call: CurrentCall) => string;
}

export interface SupervisedThreadOptions<Message> extends Omit<RunOptions, "name" | "workerData"> {
  readonly module: ThreadModule;
  /** The name of the thread in errors and debuggers. */
  readonly name: string;
  /** The `workerData`. The thread also receives `OWN_THREAD`, and `leftOut` from `preloads`. */
  readonly data: object;
  readonly preloads: Preloads;
  /** Where the thread publishes its current call. It is cleared when the thread exits. */
  readonly calls: MachineCalls;
  /** How long a call may take before the thread is terminated, in milliseconds; 0 for no limit. */
  readonly stuckMs: number;
  readonly wording?: Partial<Wording>;
  readonly onMessage: (message: Exclude<Message, ThreadReport>) => void;
  /**
   * Called if a stuck call is in native code, where Node.js cannot end it. The thread runs no more JavaScript, and
   * exits when the call returns. Without this function it is abandoned: its run counts as exited, so it must hold no
   * store.
   */
  readonly onWedged?: (error: RaftError) => void;
  /** Called once, after the last message and before `exited` resolves. */
  readonly onExit: (exit: ThreadExit) => void;
}

/**
 * One run of a thread that executes the user's code: a peer, a host's replica, or the runner of replicated objects. It
 * starts the thread, terminates it if a call is stuck, and reports why it has exited. A restart is a new instance; for
 * peers and hosts, a `Restarter` decides when.
 */
export class SupervisedThread<Message extends object, Request> {
  /** Why the thread is exiting: what it reported or threw, or why it is being terminated. Undefined if unknown. */
  error: RaftError | undefined;
  readonly #exited = Promise.withResolvers<void>();
  readonly exited: Promise<void> = this.#exited.promise;
  readonly #options: SupervisedThreadOptions<Message>;
  readonly #worker: ThreadLease;
  readonly #calls: MachineCalls;
  readonly #wording: Wording;
  /** Resolves when the thread has answered `stop`, has exited, or has run out of time to stop. */
  readonly #stopped = Promise.withResolvers<void>();
  #hasAnsweredStop = false;
  #hasExited = false;
  /** The call that the watchdog has found, until the termination for it begins. */
  #stuck: { readonly call: CurrentCall; readonly stuckMs: number } | undefined;
  #stopTimer: NodeJS.Timeout | undefined;
  #unwatch = () => {};

  /** @throws RaftError `ERR_STOPPED` if the system cannot start another thread, or is out of memory. */
  constructor(options: SupervisedThreadOptions<Message>) {
    const { module, name, data, preloads, calls, stuckMs, wording, onMessage, onWedged, onExit, ...workerOptions } =
      options;
    this.#options = options;
    this.#calls = calls;
    this.#wording = {
      thread: `the thread of ${name}`,
      uncaught: ["ERR_STOPPED", `${name} ended`],
      during: (call) => (call.call === "none" ? "" : `; it was ${describeCall(call)}`),
      stuck: (ms, call) =>
        `${name} was terminated: it was ${describeCall(call)}, and that ${describeOverrun(call, ms)}`,
      ...wording,
    };
    try {
      const workerData = { ...data, ...OWN_THREAD, leftOut: preloads.leftOut };
      this.#worker = startRun(module, { ...workerOptions, name: `flotilla ${name}`, workerData }, preloads.flags);
    } catch (cause) {
      throw new RaftError("ERR_STOPPED", `${this.#wording.thread} cannot be started: ${messageOf(cause)}`, { cause });
    }
    this.watch(stuckMs);
    this.#worker.on("message", (message: ThreadReport | { readonly kind?: undefined }) => {
      if (this.#hasExited) return;
      if (message.kind === "failed") this.error = fromErrorData(message.error);
      else if (message.kind === "progress") this.extendStop();
      else if (message.kind === "stopped") {
        this.#hasAnsweredStop = true;
        this.#stopped.resolve();
      } else onMessage(message as Exclude<Message, ThreadReport>);
    });
    // The user's code may throw any value.
    this.#worker.on("error", (cause: unknown) => {
      const [code, text] = this.#wording.uncaught;
      const message = `${text}: ${messageOf(cause)}${this.#wording.during(calls.current)}`;
      this.error ??= new RaftError(code, message, { cause });
    });
    this.#worker.on("exit", (code: number) => this.#onExit(code));
  }

  /** Sends a message. It is lost if the thread has exited. */
  send(request: Request | { readonly kind: "stop" }, transfer: readonly MessagePort[] = []): void {
    this.#worker.postMessage(request, transfer);
  }

  /** Replaces the option `stuckMs`. */
  watch(stuckMs: number): void {
    this.#unwatch();
    const onStuck = (call: CurrentCall) => {
      this.error ??= new RaftError("ERR_MACHINE_STUCK", this.#wording.stuck(stuckMs, call));
      this.#stuck = { call, stuckMs };
      // A subclass that cannot terminate its thread reports that itself.
      this.terminate().catch(() => {});
    };
    this.#unwatch = watchCalls(this.#calls, stuckMs, onStuck, () => isPausedInDebugger(this.#worker.threadId));
  }

  /**
   * Asks the thread to finish its work, which does not terminate it. Resolves when it has finished, has exited, or has
   * reported no progress for `timeoutMs`.
   */
  async requestStop(timeoutMs: number): Promise<void> {
    this.#stopTimer ??= setTimeout(this.#stopped.resolve, timeoutMs);
    this.send({ kind: "stop" });
    await this.#stopped.promise;
    clearTimeout(this.#stopTimer);
  }

  /** Restarts the timeout of {@link requestStop}, since the thread is still at work. */
  extendStop(): void {
    this.#stopTimer?.refresh();
  }

  /** Terminates the thread wherever it is, or releases it if it has answered `stop`. Resolves when it has exited. */
  async terminate(): Promise<void> {
    if (this.#hasAnsweredStop && this.error === undefined) return this.release();
    void this.#worker.terminate();
    void this.#detectWedge();
    await this.exited;
  }

  /** Ends a thread that has no work left. With `reuseThreads` it may live on, but this run exits all the same. */
  async release(): Promise<void> {
    await (this.#worker.release?.() ?? this.#worker.terminate());
    await this.exited;
  }

  /** A thread that is merely slow to exit is not wedged, so this does nothing unless the watchdog has fired. */
  async #detectWedge(): Promise<void> {
    const stuck = this.#stuck;
    if (stuck === undefined) return;
    this.#stuck = undefined;
    await withTimeout(this.exited, EXIT_MS);
    // If this thread was blocked, the exit may be waiting behind the timer.
    await nextIteration();
    if (this.#hasExited) return;
    const { name, onWedged } = this.#options;
    const advice = "If that call is merely slow, raise stuckMs. If it does not return, kill the process";
    this.#stopped.resolve();
    if (onWedged === undefined) {
      const { code, message } = this.error as RaftError;
      this.error = new RaftError(code, `${message}. It hangs in native code, and is abandoned. ${advice}`);
      this.#onExit(1);
      return;
    }
    const problem = `${name} hangs in native code and cannot be terminated`;
    const cause = `it was ${describeCall(stuck.call)}, and that ${describeOverrun(stuck.call, stuck.stuckMs)}`;
    onWedged(new RaftError("ERR_WEDGED", `${problem}: ${cause}. ${advice}`));
  }

  #onExit(code: number): void {
    if (this.#hasExited) return;
    this.#hasExited = true;
    const call = this.#calls.current;
    this.#calls.leave();
    this.#unwatch();
    this.#options.onExit({ code, error: this.error, call });
    this.#stopped.resolve();
    this.#exited.resolve();
  }
}
