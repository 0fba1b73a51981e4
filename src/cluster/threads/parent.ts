import { type MessagePort, receiveMessageOnPort, type Transferable } from "node:worker_threads";
import { enclose, isOwn, onlyOwn } from "../../base/system/own-messages.ts";

/** A thread's channel to the thread that has started it. It passes only flotilla's own messages. */
export class Parent {
  readonly #port: MessagePort;

  constructor(port: MessagePort) {
    this.#port = port;
  }

  send(message: unknown, transfer?: readonly Transferable[]): void {
    this.#port.postMessage(enclose(message), transfer as Transferable[]);
  }

  /** Calls `listener` from the event loop with each message. That keeps the thread alive. */
  listen<Message>(listener: (message: Message) => void): void {
    this.#port.on("message", onlyOwn(listener));
  }

  /** Dequeues the next message without the event loop. Undefined if none is waiting. */
  receive(): unknown {
    for (let next = receiveMessageOnPort(this.#port); next !== undefined; next = receiveMessageOnPort(this.#port)) {
      if (isOwn(next.message)) return next.message.flotilla;
    }
    return undefined;
  }
}
