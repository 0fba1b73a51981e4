import { MessageChannel, type MessagePort } from "node:worker_threads";
import { type ErrorData, errorData, fromErrorData } from "../../base/errors/error-data.ts";
import { RaftError, type RaftErrorCode } from "../../base/errors/errors.ts";
import { Numbered } from "../../base/numbered.ts";
import { appFlags } from "../../base/system/app-flags.ts";
import { blockedBy, type PurgeAnswer, type PurgeState } from "../../cluster/client/purge.ts";
import { stopWarning } from "../../cluster/deploy/stop-warning.ts";
import type { EventData } from "../../cluster/monitoring/cluster-event.ts";
import { createMachineCalls, MachineCalls } from "../../cluster/threads/machine-calls.ts";
import { Preloads } from "../../cluster/threads/preloads.ts";
import { Restarter, type RestartSettings } from "../../cluster/threads/restarter.ts";
import {
  isRunaway,
  SupervisedThread,
  type ThreadExit,
  type ThreadReport,
} from "../../cluster/threads/supervised-thread.ts";
import { LeaseKeeper } from "./lease-keeper.ts";
import type { HostData, HostSettings, PurgeRequest, ReplicaEvent } from "./settings.ts";

/** How long a stopping host may make no progress on its final snapshot before its thread is killed, in milliseconds. */
const STOP_MS = 60_000;

/** Errors that a restart would not fix. */
const FATAL: ReadonlySet<string> = new Set([
  "ERR_INVALID_OPTION",
  "ERR_MACHINE_MODULE",
  "ERR_MACHINE_THREW",
] satisfies RaftError["code"][]);

/** Errors with which a running replica exits in order to reload: etcd was restored, or has a newer snapshot. */
const RELOADS: ReadonlySet<string> = new Set(["ERR_STORAGE_LOST", "ERR_COMPACTED"] satisfies RaftError["code"][]);

export interface ReplicaRunnerOptions {
  readonly name: string;
  readonly settings: HostSettings;
  readonly restart: RestartSettings | false;
  readonly stuckMs: number;
  /** Called with the app's end of a new thread's client channel. */
  readonly channel: (port: MessagePort) => void;
  readonly emit: (event: EventData) => void;
  /** Called with the reason why requests to etcd fail; undefined while they succeed. */
  readonly stallCause: (error: RaftError | undefined) => void;
  /** Called with a warning for the operator. */
  readonly warn: (message: string, code: RaftErrorCode | undefined) => void;
}

/** Starts the thread of a host's replica, and restarts it when it dies. */
export class ReplicaRunner {
  readonly #up = Promise.withResolvers<void>();
  readonly #options: ReplicaRunnerOptions;
  readonly #calls = createMachineCalls(1);
  readonly #preloads = new Preloads(appFlags().preloads);
  readonly #restarter: Restarter;
  readonly #leaseKeeper: LeaseKeeper;
  /** See `Backend.hasMap`. It is known once a thread is up. */
  hasMap = true;
  /** Settles each unanswered step of a purge. */
  readonly #purgeSteps = new Numbered<(outcome: PurgeAnswer | ErrorData) => void>();
  /** The warnings of all threads so far. A restarted one would repeat them. */
  readonly #warned = new Set<string>();
  #thread: SupervisedThread<ReplicaEvent, PurgeRequest> | undefined;
  /** How far the latest thread has got with its start. */
  #phase: "loading" | "needs-preloads" | "needs-seed" | "up" = "loading";
  /** Why the latest thread's requests to etcd fail. */
  #stallCause: RaftError | undefined;
  #incarnation = 0;
  #cluster: string | undefined;
  #seed = "";
  #isStopping = false;
  /** Resolves when the latest thread turns out to hang in native code. */
  #wedged = Promise.withResolvers<RaftError>();

  constructor(options: ReplicaRunnerOptions) {
    this.#options = options;
    // `Host.start` handles the error. Without this handler it would also be an unhandled rejection after `stop`.
    this.up.catch(() => {});
    this.#leaseKeeper = new LeaseKeeper({
      etcd: options.settings.etcd,
      calls: new MachineCalls(this.#calls, 0),
      stuckMs: options.stuckMs,
      onBusy: () => this.#thread?.extendStop(),
    });
    this.#restarter = new Restarter({
      id: options.name,
      restart: options.restart,
      advice: "Its data is kept in etcd: remove the cause, call stop(), and start a new host.",
      emit: options.emit,
      isElecting: () => false,
      giveUp: (error) => this.#giveUp(error),
      launch: () => this.#launch(),
    });
    this.#launch();
  }

  /** Resolves when the replica first accepts calls. Rejects if it never will. */
  get up(): Promise<void> {
    return this.#up.promise;
  }

  /** The id of the replicated state machine. Undefined before the host is up. */
  get cluster(): string | undefined {
    return this.#cluster;
  }

  /** See `MachineCalls.queryId`. */
  get runningQuery(): number | undefined {
    return new MachineCalls(this.#calls, 0).queryId;
  }

  /** See `PurgeStep`. The next thread repeats a step that an exit has interrupted. */
  async purgeStep(state: PurgeState): Promise<PurgeAnswer> {
    const thread = this.#thread;
    if (thread === undefined || this.#phase !== "up") return blockedBy(this.#stallCause ?? restarting());
    const answered = new Promise<PurgeAnswer | ErrorData>((resolve) =>
      thread.send({ kind: "purge", id: this.#purgeSteps.add(resolve), state }),
    );
    const outcome = await Promise.race([answered, this.#wedged.promise.then(blockedBy)]);
    if ("code" in outcome) throw fromErrorData(outcome);
    return "obstacle" in outcome && this.#stallCause !== undefined ? blockedBy(this.#stallCause) : outcome;
  }

  /** Stops the thread. The last host that is up writes a snapshot first. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#restarter.cancel();
    this.#up.reject(new RaftError("ERR_STOPPED", "the host was stopped before it was up"));
    if (this.#phase === "up") await this.#thread?.requestStop(STOP_MS);
    await Promise.race([this.#thread?.terminate(), this.#wedged.promise]);
  }

  #launch(): void {
    const { name, settings, channel, stuckMs } = this.#options;
    const { port1, port2 } = new MessageChannel();
    const data = {
      settings,
      name,
      stuckMs,
      cluster: this.#cluster,
      seed: this.#seed,
      calls: this.#calls,
      channel: port2,
    };
    try {
      this.#thread = new SupervisedThread<ReplicaEvent, PurgeRequest>({
        module: "services/hosts/replica-thread",
        name,
        stuckMs,
        preloads: this.#preloads,
        data: data satisfies Omit<HostData, "leftOut">,
        transferList: [port2],
        calls: new MachineCalls(this.#calls, 0),
        wording: { uncaught: ["ERR_STOPPED", `${name} exited`] },
        onMessage: (event) => this.#onMessage(event),
        onWedged: (error) => this.#onWedged(error),
        onExit: (exit) => this.#onExit(exit),
      });
    } catch (error) {
      this.#restarter.onFailedStart(error as RaftError);
      return;
    }
    this.#phase = "loading";
    this.#stallCause = undefined;
    this.#wedged = Promise.withResolvers<RaftError>();
    this.#incarnation++;
    channel(port1);
  }

  #onMessage(event: Exclude<ReplicaEvent, ThreadReport>): void {
    const { name: peer, emit, stallCause, warn } = this.#options;
    switch (event.kind) {
      case "up":
        this.#phase = "up";
        this.#cluster = event.cluster;
        this.hasMap = event.hasMap;
        this.#preloads.haveWorked();
        this.#restarter.onUp();
        // This clears any error reported by an earlier thread.
        stallCause(this.#stallCause);
        emit({ type: "up", peer, incarnation: this.#incarnation });
        this.#up.resolve();
        break;
      case "needs-preloads":
        this.#phase = "needs-preloads";
        break;
      case "needs-seed":
        this.#phase = "needs-seed";
        this.#seed = event.seed;
        break;
      case "snapshot": {
        const { index, bytes, installed } = event;
        emit({ type: "snapshot", peer, index, bytes, installed });
        break;
      }
      case "snapshot-failed":
        emit({ type: "snapshot-failed", peer, error: event.error });
        break;
      case "lease":
        this.#leaseKeeper.renewed(event.lease);
        break;
      case "full":
        if (event.error === undefined) emit({ type: "up", peer, incarnation: this.#incarnation });
        else emit({ type: "disk-full", peer, error: event.error });
        break;
      case "stall":
        this.#stallCause = event.error && fromErrorData(event.error);
        stallCause(this.#stallCause);
        break;
      case "purge":
        this.#purgeSteps.take(event.id)?.(event.outcome);
        break;
      case "warning":
        if (!this.#warned.has(event.message)) warn(event.message, event.code);
        this.#warned.add(event.message);
        break;
      default:
        event satisfies never;
    }
  }

  /** The replica is restarted only once its thread has exited. A first start does not wait for that. */
  #onWedged(error: RaftError): void {
    this.#leaseKeeper.end();
    this.#options.emit({ type: "wedged", peer: this.#options.name, error: errorData(error, "ERR_WEDGED") });
    this.#up.reject(error);
    this.#wedged.resolve(error);
  }

  #onExit({ code, error: known, call }: ThreadExit): void {
    const { name: peer, emit } = this.#options;
    const isUp = this.#phase === "up";
    this.#thread = undefined;
    this.#leaseKeeper.end();
    for (const settle of this.#purgeSteps.values()) settle(blockedBy(restarting()));
    this.#purgeSteps.clear();
    if (this.#isStopping) {
      if (isRunaway(known)) this.#emitCrash(known);
      if (call.call === "snapshot")
        this.#options.warn(stopWarning(known?.message ?? "its thread has ended"), known?.code);
      emit({ type: "down", peer });
      return;
    }
    if (this.#phase === "needs-preloads") {
      this.#preloads.need(known);
      this.#launch();
      return;
    }
    // The prefix has another seed, or a snapshot has replaced the log meanwhile. Reloading is a part of the start.
    if (this.#phase === "needs-seed" || (!isUp && known?.code === "ERR_COMPACTED")) {
      this.#launch();
      return;
    }
    let error = known ?? new RaftError("ERR_STOPPED", `${peer} exited with code ${code}`);
    if (this.#cluster === undefined && error.code === "ERR_STOPPED") error = this.#preloads.blame(error);
    this.#emitCrash(error);
    // On the first start the app is waiting, so report the error instead of retrying.
    const isFatal = FATAL.has(error.code) || this.#cluster === undefined;
    const isLast = this.#options.restart === false;
    if (isLast || (isFatal && (!isUp || error.code === "ERR_MACHINE_MODULE"))) this.#giveUp(error);
    else if (isUp && RELOADS.has(error.code)) this.#restarter.onBlamelessExit();
    else this.#restarter.onExit(error, call);
  }

  #emitCrash(cause: RaftError): void {
    const { name: peer, emit } = this.#options;
    const error = errorData(cause, "ERR_STOPPED");
    emit({ type: "crash", peer, incarnation: this.#incarnation, requested: false, error });
  }

  #giveUp(error: RaftError): void {
    this.#up.reject(error);
    this.#options.emit({ type: "given-up", peer: this.#options.name, error: errorData(error, "ERR_GIVEN_UP") });
  }
}

function restarting(): RaftError {
  return new RaftError("ERR_PEER_DOWN", "the host's replica is not running");
}
