// A thread's `parentPort` and a child's IPC channel are not ours alone: under `--watch` Node.js reports imports on
// them, and monitoring agents and the user's modules may post anything. So each of our messages on them travels in an
// envelope, and a receiver ignores all else. A `MessageChannel` that flotilla has created needs no envelope.

/** One of flotilla's messages on a shared channel. */
export interface Envelope<Message = unknown> {
  readonly flotilla: Message;
}

/** Puts a message into an envelope. */
export function enclose<Message>(message: Message): Envelope<Message> {
  return { flotilla: message };
}

/** Whether flotilla has sent what was received. */
export function isOwn(received: unknown): received is Envelope {
  return typeof received === "object" && received !== null && "flotilla" in received;
}

/** A listener for the event `message` that calls `listener` with flotilla's messages, and ignores the others. */
export function onlyOwn<Message>(listener: (message: Message) => void): (received: unknown) => void {
  return (received) => {
    if (isOwn(received)) listener(received.flotilla as Message);
  };
}
