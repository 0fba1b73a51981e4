import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import type { Socket } from "node:net";
import { RaftError } from "../../base/errors.ts";
import { type LivenessSocket, openLivenessSocket } from "../../storage/lock/liveness-socket.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { MAX_COMMAND_BYTES } from "../options-schema.ts";
import type { ChannelRequest, EventData } from "../shared/protocol.ts";
import type { Exchange, Guest } from "./exchange.ts";
import { newSocketName, proofFile, removeProof } from "./files.ts";
import { readFrames, writeFrame } from "./frames.ts";
import { type GuestMessage, type OwnerMessage, PROTOCOL, type Welcome } from "./messages.ts";
import { isValidRequest } from "./valid-request.ts";

/** The longest frame before and after a process is admitted. */
const MAX_FRAME_BYTES = { stranger: 256, guest: MAX_COMMAND_BYTES + (1 << 20) } as const;
/** How many connections may wait to be admitted. Beyond that, the oldest is closed. */
const MAX_STRANGERS = 512;
/** While more bytes than this wait for a process to read them, its requests are not read. */
const PAUSE_BYTES = 1 << 20;
/** A process is disconnected if more than `maxPendingBytes` wait for it, and it has not caught up after this time. */
const CATCH_UP_MS = 5_000;

/** What an owner offers to attached processes. */
export interface Service {
  readonly exchange: Exchange;
  readonly machine: string;
  readonly maxPendingBytes: number;
  welcome(): Welcome;
}

/**
 * The socket of a process that owns a directory or tries to. It is open from before the lock is taken until after it is
 * released, so an owner without such a socket was started without `attach`. Connections wait in silence until `serve`.
 */
export class Listener {
  readonly #directory: string;
  readonly #socket: LivenessSocket;
  readonly #strangers = new Set<Socket>();
  readonly #guests = new Set<Connection>();
  #service: Service | undefined;

  /** @throws RaftError `ERR_STORAGE_FAILED` if no socket can be created in the directory. */
  constructor(directory: string) {
    const open = () => openLivenessSocket(directory, newSocketName(), (accepted) => this.#accept(accepted));
    // A new holder of the lock removes a socket that it finds between `bind` and `listen`.
    const socket = open() ?? open() ?? open();
    if (socket === undefined) {
      const advice = "the directory must be writable, on a file system that supports Unix domain sockets";
      throw new RaftError("ERR_STORAGE_FAILED", `attach: cannot create a socket in ${directory}; ${advice}`);
    }
    this.#directory = directory;
    this.#socket = socket;
  }

  /** This process has become the owner. */
  serve(service: Service): void {
    this.#service = service;
    for (const socket of this.#strangers) this.#greet(socket, service);
  }

  /** Sends an event to all attached processes. */
  publish(event: EventData): void {
    for (const guest of this.#guests) guest.receive({ kind: "event", event });
  }

  /** Removes the socket, and closes all connections. */
  close(): void {
    this.#socket.close();
    for (const socket of this.#strangers) socket.destroy();
    for (const { socket } of this.#guests) socket.destroy();
  }

  #accept(socket: Socket): void {
    // `close` follows every error.
    socket.on("error", () => {});
    socket.on("close", () => this.#strangers.delete(socket));
    this.#strangers.add(socket);
    if (this.#strangers.size > MAX_STRANGERS) this.#strangers.values().next().value?.destroy();
    if (this.#service !== undefined) this.#greet(socket, this.#service);
  }

  /**
   * Admits a process once it has created a file in the directory. The socket's mode could not express who may do that:
   * it ignores access control lists and read-only mounts, and only root could give it to the directory's owner.
   */
  #greet(socket: Socket, service: Service): void {
    const challenge = randomUUID();
    const proof = proofFile(this.#directory, challenge);
    let guest: Connection | undefined;
    const maxBytes = () => (guest === undefined ? MAX_FRAME_BYTES.stranger : MAX_FRAME_BYTES.guest);
    readFrames<GuestMessage>(socket, maxBytes, (message) => {
      if (guest === undefined && message.kind === "proof" && existsSync(proof)) {
        removeProof(proof);
        guest = this.#admit(socket, service);
      } else if (guest !== undefined && message.kind === "request" && isValidRequest(message.request)) {
        guest.forward(message.channel, message.request);
      } else socket.destroy();
    });
    writeFrame(socket, { kind: "greeting", protocol: PROTOCOL, machine: service.machine, challenge });
  }

  #admit(socket: Socket, service: Service): Connection {
    const guest = new Connection(socket, service);
    this.#strangers.delete(socket);
    this.#guests.add(guest);
    socket.on("close", () => {
      this.#guests.delete(guest);
      service.exchange.leave(guest);
    });
    guest.receive(service.welcome());
    service.exchange.join(guest);
    return guest;
  }
}

/** The owner's side of an attached process. It bounds both the unanswered requests and the unread replies. */
class Connection implements Guest {
  pendingBytes = 0;
  readonly socket: Socket;
  readonly #service: Service;
  #deadline: NodeJS.Timeout | undefined;

  constructor(socket: Socket, service: Service) {
    this.socket = socket;
    this.#service = service;
    socket.on("close", () => clearTimeout(this.#deadline));
    socket.on("drain", () => {
      clearTimeout(this.#deadline);
      this.#deadline = undefined;
      socket.resume();
    });
  }

  receive(message: OwnerMessage): void {
    const { socket } = this;
    writeFrame(socket, message);
    if (socket.destroyed || socket.writableLength <= PAUSE_BYTES) return;
    socket.pause();
    if (socket.writableLength <= this.#service.maxPendingBytes) return;
    this.#deadline ??= setTimeout(() => socket.destroy(), CATCH_UP_MS);
  }

  forward(channel: number, request: ChannelRequest): void {
    const { exchange, maxPendingBytes } = this.#service;
    if (request.kind === "cancel" || this.pendingBytes <= maxPendingBytes) {
      exchange.send(this, channel, request);
      return;
    }
    const { firstId, count } = request;
    const message = `the owner already has ${this.pendingBytes} bytes of this process's calls; the limit is ${maxPendingBytes}`;
    const error = { code: "ERR_OVERLOADED", message, outcome: "not-applied" } as const;
    this.receive({ kind: "reply", channel, reply: { kind: "refused", firstId, count, error } });
  }
}
