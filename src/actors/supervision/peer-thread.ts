import { MessageChannel, type MessagePort, type Worker } from "node:worker_threads";
import { RaftError } from "../../base/errors.ts";
import { createChannelMemory } from "../shared/channel-ends.ts";
import type { PeerData, PeerEvent } from "../shared/protocol.ts";
import { spawnThread } from "../threads/thread.ts";
import type { Packet } from "../transport/wire.ts";

/** A started thread of a peer, and what its `PeerLifecycle` knows about it. */
export interface PeerThread {
  readonly worker: Worker;
  readonly gate: number;
  /** The port to the peer for messages of other peers. */
  readonly rpc: MessagePort;
  /** Resolves when the peer is up. Rejects if its thread ends before that. */
  readonly up: Promise<void>;
  readonly exited: Promise<void>;
  /** Resolves when it has turned out that the thread hangs in native code and cannot be ended. */
  readonly wedged: Promise<void>;
  readonly onWedged: () => void;
  readonly settleUp: (error?: RaftError) => void;
  incarnation: number;
  isUp: boolean;
  /** The method of `Peer` that ends the thread. Undefined if none does. */
  ending: "crash" | "stop" | undefined;
  /** Whether the thread ends because it could not load the state machine without the app's preloads. */
  needsPreloads: boolean;
  error: RaftError | undefined;
  onStopped: () => void;
  /** The calls that wait for the peer's next snapshot. */
  onSnapshot: ((outcome: { readonly index: number } | { readonly error: RaftError }) => void)[];
}

interface PeerProcessOptions {
  readonly data: Omit<PeerData, "rpc" | "channel" | "channelMemory">;
  /** Flags of Node for the thread. */
  readonly flags: readonly string[];
  /** Called with the app's end of the thread's lane. */
  readonly channel: (port: MessagePort, memory: SharedArrayBuffer) => void;
  readonly onPackets: (packets: readonly Packet[]) => void;
  readonly onNotice: (notice: PeerEvent) => void;
  /** Called when the thread has ended, before `exited` resolves. */
  readonly onExit: (code: number) => void;
  /**
   * Starts to watch the calls of the state machine. @returns a function that ends this, called when the thread has
   * ended.
   */
  readonly watch: () => () => void;
}

/** Starts the thread of a peer. It sends nothing to other peers until it gets the order `speak`. */
export function startProcess(options: PeerProcessOptions): PeerThread {
  const { data, flags, channel: announce, onPackets, onNotice, onExit, watch } = options;
  const rpc = new MessageChannel();
  const channel = new MessageChannel();
  const channelMemory = createChannelMemory();
  const worker = spawnThread(
    "peer/peer",
    {
      name: `flotilla ${data.id}`,
      workerData: { ...data, rpc: rpc.port2, channel: channel.port2, channelMemory } satisfies PeerData,
      transferList: [rpc.port2, channel.port2],
    },
    flags,
  );
  announce(channel.port1, channelMemory);
  const unwatch = watch();
  const up = deferred<void>();
  // If no caller waits for the peer, a failed start must not be an unhandled rejection.
  up.promise.catch(() => {});
  const exited = deferred<void>();
  const wedged = deferred<void>();
  const process: PeerThread = {
    worker,
    gate: data.gate,
    rpc: rpc.port1,
    up: up.promise,
    exited: exited.promise,
    wedged: wedged.promise,
    onWedged: () => wedged.resolve(),
    settleUp: (error) => (error === undefined ? up.resolve() : up.reject(error)),
    incarnation: 0,
    isUp: false,
    ending: undefined,
    needsPreloads: false,
    error: undefined,
    onStopped: () => {},
    onSnapshot: [],
  };
  rpc.port1.on("message", onPackets);
  worker.on("message", onNotice);
  // The module of a state machine may throw values that are not errors.
  worker.on("error", (error: unknown) => {
    const message = error instanceof Error ? error.message : String(error);
    process.error ??= new RaftError("ERR_STOPPED", `${data.id} ended: ${message}`, { cause: error });
  });
  worker.on("exit", (code) => {
    unwatch();
    rpc.port1.close();
    onExit(code);
    exited.resolve();
  });
  return process;
}

function deferred<Value>() {
  let resolve: (value: Value) => void = () => {};
  let reject: (error: unknown) => void = () => {};
  const promise = new Promise<Value>((onResolve, onReject) => {
    resolve = onResolve;
    reject = onReject;
  });
  return { promise, resolve, reject };
}
