import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";

/** The most messages that `drain` takes at a time, so that timers are looked at even when messages pour in. */
const MOST_AT_ONCE = 8_192;
/** The most bytes that `drain` takes at a time. One write saves them all, and must take less time than an election timeout. */
const MOST_BYTES_AT_ONCE = 8 << 20;

/** A source of messages, and the function that handles them. */
export interface Slot {
  /** Takes out the next message. Returns undefined if there is none. */
  readonly next: () => unknown;
  readonly receive: (message: unknown) => void;
  /** About how many bytes a message has. Default 0. */
  readonly weigh?: (message: unknown) => number;
}

/** Makes a function for {@link Slot.next} that takes the messages of a port. */
export function messagesOf(port: MessagePort): () => unknown {
  return () => receiveMessageOnPort(port)?.message;
}

/** The inbox of an actor. One turn of the actor's loop handles all messages that wait in any of its sources. */
export class Mailbox {
  readonly #slots: readonly Slot[];

  /** @param slots the sources, in the order in which they are read. */
  constructor(slots: readonly Slot[]) {
    this.#slots = slots;
  }

  /** Handles the messages that wait. @returns false if there were so many that some are left. */
  drain(): boolean {
    let left = MOST_AT_ONCE;
    let bytesLeft = MOST_BYTES_AT_ONCE;
    for (const { next, receive, weigh } of this.#slots) {
      for (let message = next(); message !== undefined; message = next()) {
        if (weigh !== undefined) bytesLeft -= weigh(message);
        receive(message);
        if (--left <= 0 || bytesLeft <= 0) return false;
      }
    }
    return true;
  }
}
