import { MessageChannel, type MessagePort } from "node:worker_threads";
import { RaftError } from "../../../base/errors/errors.ts";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import { createChannelMemory } from "../../../cluster/client/channel-ends.ts";
import { SupervisedThread, type SupervisedThreadOptions } from "../../../cluster/threads/supervised-thread.ts";
import type { PeerId } from "../../../raft/message.ts";
import { takeGate } from "../../../storage/gate.ts";
import { GATE_TIMEOUT_MS } from "../../shared/gates.ts";
import { watchPeerProgress } from "../../shared/progress.ts";
import type { PeerAnswers, PeerControl, PeerData, PeerEvent, PeerRequest } from "../../shared/protocol.ts";
import { WatermarkCell } from "../../shared/watermark-cell.ts";

type ThreadOptions = SupervisedThreadOptions<Exclude<PeerEvent, { kind: "answer" }>>;

export interface PeerThreadOptions
  extends Pick<ThreadOptions, "preloads" | "calls" | "stuckMs" | "onMessage" | "onExit"> {
  readonly data: Omit<PeerData, "rpc" | "channel" | "channelMemory" | "watermarkCell" | "progress" | "leftOut">;
  readonly gates: Int32Array;
  /** Called with the app's end of the thread's client channel. */
  readonly channel: (port: MessagePort, memory: SharedArrayBuffer) => void;
  /** Wakes the peer's loop, which sleeps on shared memory and not on its ports. */
  readonly wake: () => void;
  /**
   * See {@link watchPeerProgress}. It is called only with `directories`, where the cluster can do without a disk that
   * hangs.
   */
  readonly onSlowDisk: () => void;
  /** Called when the thread cannot be terminated, with an error if the cause is a call of the state machine. */
  readonly onWedged: (error?: RaftError) => void;
}

/**
 * One thread of a peer. It has ports to the network and to the app, and is terminated only while it is outside native
 * code. It sends nothing to other peers until it receives the control message `enable-network`.
 */
export class PeerThread extends SupervisedThread<PeerEvent, PeerControl> {
  readonly gate: number;
  /** The id of its store. `cell` holds the watermark that this thread has reached in it. */
  readonly store: string;
  readonly cell: WatermarkCell;
  /** The port that carries packets to and from other peers. */
  readonly rpc: MessagePort;
  /** Resolved when the peer is up, and rejected if its thread exits first. */
  readonly up = Promise.withResolvers<void>();
  /** Resolved if the thread turns out to hang in native code, where it cannot be terminated. */
  readonly wedged = Promise.withResolvers<void>();
  /** The maximum election timeout that the thread has last reported. */
  electionTimeoutMs: number | undefined;
  /** 0 until the store is open. */
  incarnation = 0;
  readonly #options: PeerThreadOptions;
  /** The unanswered requests, by number. Each is called with its answer, or without one if the thread exits. */
  readonly #requests = new Map<number, (event?: { readonly answer: unknown }) => void>();
  #lastRequest = 0;
  #hasExited = false;
  /** Rejected if a call of the state machine keeps the terminated thread from exiting. */
  readonly #hung = Promise.withResolvers<never>();
  #isHung = false;

  constructor(options: PeerThreadOptions) {
    const { data, preloads, calls, stuckMs, onMessage, onExit } = options;
    const rpc = new MessageChannel();
    const channel = new MessageChannel();
    const channelMemory = createChannelMemory();
    const cell = new WatermarkCell();
    const progress = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    const ends = { rpc: rpc.port2, channel: channel.port2, channelMemory, watermarkCell: cell.buffer, progress };
    super({
      module: "actors/peer/peer",
      name: data.id,
      preloads,
      calls,
      stuckMs,
      onMessage: (event) => (event.kind === "answer" ? this.#requests.get(event.id)?.(event) : onMessage(event)),
      data: { ...data, ...ends } satisfies Omit<PeerData, "leftOut">,
      reuseThreads: data.settings.reuseThreads,
      imports: data.settings.machine.module,
      transferList: [rpc.port2, channel.port2],
      onWedged: (error) => this.#onHung(error),
      onExit: (exit) => {
        this.#hasExited = true;
        rpc.port1.close();
        for (const settle of this.#requests.values()) settle();
        onExit(exit);
      },
    });
    this.#options = options;
    this.gate = data.gate;
    this.store = data.identity.store;
    this.cell = cell;
    this.rpc = rpc.port1;
    // If no caller waits for the peer, a failed start must not be an unhandled rejection.
    this.up.promise.catch(() => {});
    this.#hung.promise.catch(() => {});
    if (data.ownFence !== undefined) {
      const unwatch = watchPeerProgress(progress, options.onSlowDisk);
      void this.exited.then(unwatch);
    }
    options.channel(channel.port1, channelMemory);
  }

  override send(message: PeerControl, transfer?: readonly MessagePort[]): void {
    super.send(message, transfer);
    this.#options.wake();
  }

  /** Sends a request. Resolves with its answer, or with `otherwise` if the thread exits first or `timeoutMs` passes. */
  async request<Request extends PeerRequest>(
    request: Request,
    otherwise: PeerAnswers[Request["kind"]],
    timeoutMs = Number.POSITIVE_INFINITY,
  ): Promise<PeerAnswers[Request["kind"]]> {
    if (this.#hasExited || this.#isHung) return otherwise;
    const [id, answered] = [++this.#lastRequest, Promise.withResolvers<{ readonly answer: unknown } | undefined>()];
    this.#requests.set(id, answered.resolve);
    this.send({ kind: "request", id, request });
    const event = await withTimeout(answered.promise, timeoutMs);
    this.#requests.delete(id);
    return event === undefined ? otherwise : (event.answer as typeof otherwise);
  }

  /** @throws RaftError `ERR_WEDGED` if the thread does not leave native code in time. */
  override async terminate(): Promise<void> {
    if (this.#hasExited) return;
    const isTerminated = await Promise.race([this.tryTerminate(), this.#hung.promise]);
    if (isTerminated || this.#hasExited) return;
    this.#options.onWedged();
    this.wedged.resolve();
    throw wedged(this.#options.data.id);
  }

  /** Takes the thread's gate, and then terminates it. @returns false if the gate stays held. */
  async tryTerminate(): Promise<boolean> {
    const isTaken = await takeGate(this.#options.gates, this.gate, GATE_TIMEOUT_MS);
    if (isTaken) await super.terminate();
    return isTaken;
  }

  /** Settles all that waits for the thread, except `exited`: no other thread may open the store before that. */
  #onHung(error: RaftError): void {
    this.#isHung = true;
    this.#options.onWedged(error);
    this.wedged.resolve();
    this.up.reject(error);
    this.#hung.reject(error);
    for (const settle of this.#requests.values()) settle();
  }
}

/** The error for a peer whose thread cannot be terminated. */
export function wedged(id: PeerId): RaftError {
  const message = `${id} has been in native code for ${GATE_TIMEOUT_MS} ms and cannot be terminated`;
  return new RaftError("ERR_WEDGED", message);
}
