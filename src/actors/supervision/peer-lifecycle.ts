import type { MessagePort } from "node:worker_threads";
import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { isPermanent } from "../../storage/files/permanent-errors.ts";
import { takeGate } from "../../storage/gate.ts";
import { performance, setTimeout } from "../../timers.ts";
import { nextGate, retireGate } from "../shared/gates.ts";
import { type CurrentCall, describeCall, type MachineCalls } from "../shared/machine-calls.ts";
import { monotonicNow } from "../shared/monotonic.ts";
import { askToFreeze, isFrozen, thaw } from "../shared/pause.ts";
import {
  type EventData,
  errorData,
  fromErrorData,
  type PeerControl,
  type PeerData,
  type PeerEvent,
} from "../shared/protocol.ts";
import type { RestartSettings } from "../shared/settings.ts";
import type { StatusTable } from "../shared/status-table.ts";
import { withTimeout } from "../shared/with-timeout.ts";
import type { Preloads } from "../threads/preloads.ts";
import type { Network } from "../transport/network.ts";
import { wake } from "../transport/wakeup.ts";
import { arrived, type Delivery } from "../transport/wire.ts";
import { type PeerThread, startProcess } from "./peer-thread.ts";
import { Restarter } from "./restarter.ts";
import { VerifyOnce } from "./verify-once.ts";
import { watchCalls } from "./watchdog.ts";

/** How long a thread may stay in native code before it counts as wedged. A write to a busy disk can take seconds. */
const GATE_TIMEOUT_MS = 10_000;
/** How long a peer may take to close its store. After that its thread is killed. */
const STOP_TIMEOUT_MS = 5_000;
const FREEZE_TIMEOUT_MS = 10_000;

/** Errors at the start that would be the same at the next start. */
const FATAL: ReadonlySet<string> = new Set([
  "ERR_STORAGE_LOST",
  "ERR_STORAGE_CORRUPT",
  "ERR_INVALID_OPTION",
  "ERR_MACHINE_MODULE",
  "ERR_MACHINE_THREW",
] satisfies RaftError["code"][]);

/** The options of a {@link PeerLifecycle}. */
export interface PeerLifecycleOptions {
  readonly id: PeerId;
  /** The peer's position in the list of peers. */
  readonly position: number;
  readonly restart: RestartSettings | false;
  /**
   * Resolves when the store may be opened. Called before the first thread is started, and again if that failed.
   * Undefined if there is nothing to verify.
   */
  readonly verify: ((signal: AbortSignal) => Promise<void>) | undefined;
  /** The data for a new thread, except for what the host adds. */
  readonly data: () => Omit<PeerData, "gate" | "coldStart" | "leftOut" | "rpc" | "channel" | "channelMemory">;
  readonly preloads: Preloads;
  readonly gates: Int32Array;
  readonly pauses: Int32Array;
  readonly wakeups: Int32Array;
  readonly statusTable: StatusTable;
  readonly calls: MachineCalls;
  /** See `SupervisorOptions.stuckMs`. */
  readonly stuckMs: number;
  readonly network: Network;
  /** Called when the store is open. It notes on disk that the store exists, before the peer sends anything. */
  readonly born: () => void;
  /** Called with the app's end of a new thread's lane. */
  readonly channel: (port: MessagePort, memory: SharedArrayBuffer) => void;
  readonly tell: (event: EventData) => void;
}

/** Starts the thread of one peer, ends it safely, and starts it again when it has died. */
export class PeerLifecycle {
  readonly #options: PeerLifecycleOptions;
  #process: PeerThread | undefined;
  /** Whether any thread of the peer was allowed to send messages to the others. */
  #hasSpoken = false;
  readonly #restarter: Restarter;
  readonly #verification: VerifyOnce;
  /** Set while a start waits for the verification. */
  #launching: Promise<void> | undefined;
  /** The number of calls of `stop`. A start that was waiting when it increased is cancelled. */
  #stops = 0;

  constructor(options: PeerLifecycleOptions) {
    this.#options = options;
    this.#verification = new VerifyOnce(options.verify);
    const { id, restart, tell, statusTable } = options;
    this.#restarter = new Restarter({
      id,
      restart,
      tell,
      isElecting: () => statusTable.isElecting(id),
      giveUp: (error) => this.#giveUp(error),
      launch: () => this.#launchAgain(),
    });
  }

  /** Delivers messages from the network. They are lost if the peer has no thread. */
  deliver(delivery: Delivery, transfer: readonly ArrayBuffer[]): void {
    if (this.#process === undefined) return;
    const isQuiet = delivery.kind === "packet" && delivery.isQuiet;
    this.#process.rpc.postMessage(isQuiet ? arrived(delivery, monotonicNow()) : delivery, transfer);
    if (!isQuiet) this.#wake();
  }

  /**
   * Resolves when the peer takes part in the cluster, at once if it does already. @throws RaftError if its thread ends
   * before that.
   */
  async start(): Promise<void> {
    const stops = this.#stops;
    while (this.#process?.ending !== undefined) {
      if (this.#isWedged()) throw wedged(this.#options.id);
      await Promise.race([this.#process.exited, this.#process.wedged]);
    }
    if (this.#stops !== stops)
      throw new RaftError("ERR_PEER_DOWN", `${this.#options.id} was stopped before it started`);
    if (this.#process === undefined) {
      this.#restarter.renew();
      await this.#launch();
    }
    await this.#process?.up;
  }

  /** Kills the thread at any point outside native code. The restart policy decides what happens next. */
  async crash(): Promise<void> {
    const process = this.#process;
    if (process === undefined) return;
    process.ending ??= "crash";
    await this.#kill(process);
  }

  #tellCrash(process: PeerThread, error: RaftError | undefined): void {
    this.#options.tell({
      type: "crash",
      peer: this.#options.id,
      incarnation: process.incarnation,
      requested: process.ending === "crash",
      error: error === undefined ? undefined : errorData(error, "ERR_STOPPED"),
    });
  }

  /** Ends the thread and keeps the peer down. If `orderly`, the peer closes its store first. */
  async stop(orderly = true): Promise<void> {
    this.#stops++;
    this.#restarter.cancel();
    const process = this.#process;
    if (process === undefined) {
      await this.#verification.abort();
      await this.#launching?.catch(() => {});
      if (this.#options.statusTable.status(this.#options.id).state !== "given-up") this.#setState("down");
      return;
    }
    process.ending = "stop";
    if (orderly && process.isUp && !isFrozen(this.#options.pauses, this.#options.position)) {
      const stopped = new Promise<void>((resolve) => {
        process.onStopped = resolve;
      });
      this.#order(process, { kind: "stop" });
      await withTimeout(Promise.race([stopped, process.exited]), STOP_TIMEOUT_MS);
    }
    await this.#kill(process);
  }

  /** Freezes the peer's loop. Messages to it wait. Resolves when it stands still. */
  async pause(): Promise<void> {
    const { id, pauses, position } = this.#options;
    const process = await this.#whenUp();
    askToFreeze(pauses, position);
    this.#wake();
    const deadline = performance.now() + FREEZE_TIMEOUT_MS;
    while (!isFrozen(pauses, position)) {
      await new Promise((resolve) => setTimeout(resolve, 1));
      if (this.#process !== process) throw new RaftError("ERR_PEER_DOWN", `${id} ended before it was paused`);
      if (performance.now() > deadline) {
        thaw(pauses, position);
        throw new RaftError("ERR_WEDGED", `${id} did not come to the end of its turn in ${FREEZE_TIMEOUT_MS} ms`);
      }
    }
    this.#setState("paused");
    this.#options.tell({ type: "paused", peer: id });
  }

  /**
   * Makes the peer take a snapshot. @returns the index of the last entry that the snapshot covers. If nothing was
   * applied since the last snapshot, that one stays.
   */
  async snapshot(): Promise<number> {
    const process = await this.#whenUp();
    const outcome = new Promise<{ readonly index: number } | { readonly error: RaftError }>((resolve) => {
      process.onSnapshot.push(resolve);
    });
    this.#order(process, { kind: "snapshot" });
    const gone = process.exited.then(() => ({
      error: new RaftError("ERR_PEER_DOWN", `${this.#options.id} ended before its snapshot was complete`),
    }));
    const settled = await Promise.race([outcome, gone]);
    if ("error" in settled) throw settled.error;
    return settled.index;
  }

  /** Lets a frozen peer continue. Does nothing for any other peer. */
  resume(): void {
    const { id, pauses, position, tell } = this.#options;
    if (!isFrozen(pauses, position) || this.#process?.ending !== undefined) return;
    thaw(pauses, position);
    this.#setState("up");
    tell({ type: "resumed", peer: id });
  }

  /** Starts the thread. Before the first start it verifies the store. */
  async #launch(): Promise<void> {
    if (this.#verification.isDone) this.#spawn();
    else {
      this.#launching ??= this.#verifyAndSpawn().finally(() => {
        this.#launching = undefined;
      });
      await this.#launching;
    }
  }

  /** Starts the thread again, as the restart policy has decided. */
  #launchAgain(): void {
    // `#launch` has reported the error where it occurred.
    this.#launch().catch(() => {});
  }

  async #verifyAndSpawn(): Promise<void> {
    const { id } = this.#options;
    const stops = this.#stops;
    const failure = await this.#verification.verify().then(() => undefined, asRaftError);
    if (this.#stops !== stops) throw new RaftError("ERR_PEER_DOWN", `${id} was stopped before it started`);
    if (failure !== undefined) {
      this.#failedToStart(failure);
      throw failure;
    }
    this.#spawn();
  }

  #spawn(): void {
    const { id, gates, network, data, preloads, channel, pauses, position, calls, stuckMs } = this.#options;
    const gate = nextGate(gates);
    if (gate === undefined) {
      const error = new RaftError("ERR_STOPPED", `${id} cannot be started: the supervisor is closing`);
      this.#giveUp(error);
      throw error;
    }
    thaw(pauses, position);
    const options: Parameters<typeof startProcess>[0] = {
      // Only one supervisor has the directory, so no thread of an earlier one is left. Until a thread of this peer has
      // spoken, its start is a cold one.
      data: { ...data(), gate, coldStart: !this.#hasSpoken, leftOut: preloads.leftOut },
      flags: preloads.flags,
      channel,
      onPackets: (packets) => {
        for (const packet of packets) network.send(packet);
      },
      onNotice: (notice) => this.#onNotice(process, notice),
      onExit: (code) => this.#onExit(process, code),
      watch: () => watchCalls(calls, stuckMs, (call) => this.#onStuck(process, call)),
    };
    let process: PeerThread;
    try {
      process = startProcess(options);
    } catch (cause) {
      // The system cannot start another thread, or is out of memory.
      retireGate(gates, gate);
      const message = `the thread of ${id} cannot be started: ${(cause as Error).message}`;
      const error = new RaftError("ERR_STOPPED", message, { cause });
      this.#failedToStart(error);
      throw error;
    }
    this.#process = process;
  }

  /**
   * Starts another thread, which runs the app's preloads. The calls that wait for the first one now wait for this one.
   */
  #spawnWithPreloads(process: PeerThread): void {
    this.#options.preloads.need(process.error);
    try {
      this.#spawn();
    } catch (error) {
      process.settleUp(asRaftError(error));
    }
    this.#process?.up.then(() => process.settleUp(), process.settleUp);
  }

  /** Handles the error of a thread that could not be started. */
  #failedToStart(error: RaftError): void {
    if (isFatal(error)) this.#giveUp(error);
    else this.#restarter.onFailedStart(error);
  }

  #onNotice(process: PeerThread, notice: PeerEvent): void {
    const { id, network, born, preloads, tell } = this.#options;
    switch (notice.kind) {
      case "opened":
        process.incarnation = notice.incarnation;
        try {
          born();
        } catch (error) {
          process.error =
            error instanceof RaftError ? error : new RaftError("ERR_STORAGE_FAILED", String(error), { cause: error });
          this.#kill(process).catch(() => {});
          break;
        }
        network.up(id, notice.incarnation);
        this.#hasSpoken = true;
        preloads.haveWorked();
        this.#order(process, { kind: "speak" });
        break;
      case "up":
        process.isUp = true;
        this.#restarter.onUp();
        if (process.ending !== undefined) break;
        this.#setState("up");
        tell({ type: "up", peer: id, incarnation: process.incarnation });
        process.settleUp();
        break;
      case "needs-preloads":
        process.needsPreloads = true;
        break;
      case "failed":
        process.error = fromErrorData(notice.error);
        break;
      case "snapshot": {
        const { index, bytes, installed } = notice;
        tell({ type: "snapshot", peer: id, index, bytes, installed });
        for (const settle of process.onSnapshot.splice(0)) settle({ index });
        break;
      }
      case "snapshot-kept":
        for (const settle of process.onSnapshot.splice(0)) settle({ index: notice.index });
        break;
      case "snapshot-failed":
        tell({ type: "snapshot-failed", peer: id, error: notice.error });
        for (const settle of process.onSnapshot.splice(0)) settle({ error: fromErrorData(notice.error) });
        break;
      case "stopped":
        process.onStopped();
        break;
      default:
        notice satisfies never;
    }
  }

  async #kill(process: PeerThread): Promise<void> {
    const { id, gates, tell } = this.#options;
    if (await takeGate(gates, process.gate, GATE_TIMEOUT_MS)) {
      await process.worker.terminate();
      await process.exited;
    } else if (this.#process === process) {
      this.#setState("wedged");
      process.onWedged();
      tell({ type: "wedged", peer: id });
      throw wedged(id);
    }
  }

  /** Ends the thread of a state machine that does not return. That works unless it is in native code. */
  #onStuck(process: PeerThread, call: CurrentCall): void {
    const { id, stuckMs } = this.#options;
    const message = `${id} was ended: it was ${describeCall(call)}, and that took longer than ${stuckMs} ms`;
    process.error ??= new RaftError("ERR_MACHINE_STUCK", message);
    // If the thread cannot be ended, there is an event `wedged`.
    this.#kill(process).catch(() => {});
  }

  #onExit(process: PeerThread, code: number): void {
    const { id, gates, pauses, position, calls, network, preloads, tell } = this.#options;
    const call = calls.current;
    calls.leave();
    this.#process = undefined;
    retireGate(gates, process.gate);
    thaw(pauses, position);
    network.down(id, process.incarnation);
    this.#setState("down");
    if (process.needsPreloads && process.ending === undefined) {
      this.#spawnWithPreloads(process);
      return;
    }
    const requested = process.ending === "crash";
    let error =
      process.error ??
      (process.ending === undefined ? new RaftError("ERR_STOPPED", `${id} ended with exit code ${code}`) : undefined);
    const isOpened = process.incarnation !== 0;
    if (!isOpened && error?.code === "ERR_STOPPED") error = preloads.blame(error);
    // This has no effect if the peer was up. A thread that was ended while it started has never reported that it was.
    process.settleUp(error ?? new RaftError("ERR_PEER_DOWN", `${id} was ended while it started`));
    if (process.ending === "stop") {
      tell({ type: "down", peer: id });
      return;
    }
    if (!this.#restarter.knows(error)) this.#tellCrash(process, error);
    // A state machine that must not carry out a command will not do so after another start either.
    const isFinal = !process.isUp || error?.code === "ERR_MACHINE_MODULE";
    if (isFinal && error !== undefined && isFatal(error)) this.#giveUp(error);
    else this.#restarter.onExit(error, requested ? undefined : call);
  }

  #giveUp(error: RaftError): void {
    this.#setState("given-up");
    this.#options.tell({ type: "given-up", peer: this.#options.id, error: errorData(error, "ERR_GIVEN_UP") });
  }

  #order(process: PeerThread, order: PeerControl): void {
    process.worker.postMessage(order);
    this.#wake();
  }

  #wake(): void {
    const { wakeups, position } = this.#options;
    wake(wakeups, position);
  }

  #isWedged(): boolean {
    const { statusTable, id } = this.#options;
    return statusTable.status(id).state === "wedged";
  }

  /**
   * The thread of the peer, once it is up. A peer that is starting may have answered clients before this thread has
   * heard that it is up.
   */
  async #whenUp(): Promise<PeerThread> {
    const process = this.#process;
    if (process === undefined || process.ending !== undefined) {
      throw new RaftError("ERR_PEER_DOWN", `${this.#options.id} is not up`);
    }
    await process.up;
    return this.#process ?? process;
  }

  #setState(state: Parameters<StatusTable["setState"]>[1]): void {
    this.#options.statusTable.setState(this.#options.id, state);
  }
}

function isFatal(error: RaftError): boolean {
  return FATAL.has(error.code) || (error.code === "ERR_STORAGE_FAILED" && isPermanent(error));
}

function wedged(id: PeerId): RaftError {
  return new RaftError("ERR_WEDGED", `${id} has been in native code for ${GATE_TIMEOUT_MS} ms and cannot be ended`);
}

function asRaftError(error: unknown): RaftError {
  return error instanceof RaftError ? error : new RaftError("ERR_STOPPED", String(error), { cause: error });
}
