import { ClientNetwork } from "../../../actors/transport/client-network.ts";
import { FaultTable } from "../../../actors/transport/faults.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import type { Clock } from "../../../base/time/clock.ts";
import type { Port } from "../../../cluster/client/channel.ts";
import { Client } from "../../../cluster/client/client.ts";
import type { Proposer } from "../../../cluster/client/proposer.ts";
import type { ChannelReply, ChannelRequest } from "../../../cluster/client/protocol.ts";
import type { Session } from "../../../cluster/client/session.ts";
import type { Draw } from "./draw.ts";
import type { EventQueue } from "./event-queue.ts";
import type { Process } from "./process.ts";
import { BEGIN_MS } from "./sim-clock.ts";
import type { SimPeer } from "./sim-peer.ts";

/** The shortest and the longest usual delay of a message between a client and a peer. */
export const CHANNEL_MS = [0.05, 3] as const;
/** The delay of a stalled message. */
const STALL_MS = [5, 300] as const;
/** Keeps the messages of a connection in order, since simultaneous events run in random order. */
const TICK_MS = 1e-6;
const NAME = "app";

/** An app's interface to the cluster. */
export interface AppEnvironment {
  readonly queue: EventQueue;
  readonly peers: readonly SimPeer[];
  /** Adds a client to a process. `receive` gets its replies, with the time at which they were sent. @returns its number. */
  readonly attach: (process: Process, receive: (replies: readonly ChannelReply[], at: number) => void) => number;
  /** Delivers a request to a process now. It is lost if the process has died. */
  readonly deliverRequest: (client: number, process: Process, request: ChannelRequest) => void;
}

/** The retry interval and the network faults of an app. */
export interface AppOptions {
  readonly draw: Draw;
  /** See `SessionHost.retryMs`. */
  readonly retryMs: number;
  /** The probability that a message is stalled, and with it all later ones on its connection. */
  readonly stalls: number;
  /** The probability that a single call or reply is lost, as by `faults.client`. If above 0, calls are also reordered. */
  readonly drop: number;
}

/** The client side of an app in virtual time: the real `Client`, with its `Session`, `Proposer` and `Channel`, on simulated ports. */
export class SimApp {
  readonly session: Session;
  readonly #world: AppEnvironment;
  readonly #options: AppOptions;
  readonly #proposer: Proposer;
  readonly #faults: FaultTable;
  /** For each peer: the process that the app is connected to, and the ordered stream from that peer. */
  readonly #connections: { process: Process | undefined; readonly inbound: Stream }[];
  #isKilled = false;

  constructor(world: AppEnvironment, options: AppOptions) {
    const { draw, retryMs, drop } = options;
    this.#world = world;
    this.#options = options;
    this.#faults = new FaultTable(world.peers.map(({ id }) => id));
    if (drop > 0) this.#faults.client(NAME, { drop, delayMs: [0, CHANNEL_MS[1]] });
    const limits = { maxCommandBytes: 2 ** 30, maxPendingBytes: Number.POSITIVE_INFINITY };
    const client = new Client(
      { ...limits, peers: [], retryMs, clock: virtualTime(world.queue), drawOwner: () => draw.integer(1, 2 ** 30) },
      { checkPeer: () => {}, close: async () => {} },
    );
    if (drop > 0) client.injectFaults(new ClientNetwork(this.#faults, draw.random));
    this.#proposer = client.proposer;
    this.session = client.session({ client: NAME });
    this.#connections = world.peers.map(() => ({ process: undefined, inbound: this.#stream() }));
    this.reconnect();
  }

  /** Tracks the deaths and starts of processes. The app is notified of each after the last replies from that peer. */
  reconnect(): void {
    if (this.#isKilled) return;
    for (const [position, connection] of this.#connections.entries()) {
      const { id, process } = this.#world.peers[position] as SimPeer;
      if (connection.process === process) continue;
      connection.process = process;
      const port = process && portTo(this.#world, process, this.#stream(), connection.inbound);
      connection.inbound(this.#world.queue.now, () => {
        this.#proposer.endChannel(id);
        if (port !== undefined) this.#proposer.addChannel(id, port);
      });
    }
  }

  /** Stops losing calls. */
  heal(): void {
    this.#faults.heal();
  }

  /** Ends the app. Messages that it has sent still arrive. */
  kill(): void {
    this.#isKilled = true;
    this.#proposer.end(new RaftError("ERR_STOPPED", "the app was killed"));
  }

  #stream(): Stream {
    const { draw, stalls } = this.#options;
    return orderedStream(this.#world.queue, () => draw.between(draw.chance(stalls) ? STALL_MS : CHANNEL_MS));
  }
}

/** One direction of a connection. Its messages arrive late, but in order. */
export type Stream = (sentAt: number, arrive: () => void) => void;

/** @param delayMs draws the delay of the next message. */
export function orderedStream(queue: EventQueue, delayMs: () => number): Stream {
  let last = 0;
  return (sentAt, arrive) => {
    last = Math.max(last + TICK_MS, sentAt + delayMs());
    queue.add(last, arrive);
  };
}

/** Adds a client to a process. @returns the client's end of its channel, whose directions are the two streams. */
export function portTo(world: AppEnvironment, process: Process, outbound: Stream, inbound: Stream): Port {
  let onReply: ((reply: ChannelReply) => void) | undefined;
  const client = world.attach(process, (replies, at) =>
    inbound(at, () => {
      for (const reply of replies) onReply?.(reply);
    }),
  );
  return {
    listen: (listener) => {
      onReply = listener;
    },
    send: (request) => outbound(world.queue.now, () => world.deliverRequest(client, process, request)),
    drain: () => {},
    close: () => {
      onReply = undefined;
    },
  };
}

/** A client's clocks and timers, driven by the queue. */
export function virtualTime(queue: EventQueue): Clock {
  const soon = (task: () => void) => queue.add(queue.now, task);
  return {
    now: () => queue.now,
    wall: () => BEGIN_MS + queue.now,
    after: (ms, task) => queue.after(ms, task),
    immediate: soon,
    microtask: soon,
  };
}
