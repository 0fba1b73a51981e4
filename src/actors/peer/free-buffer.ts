import { MessageChannel } from "node:worker_threads";

const { port1: closed } = new MessageChannel();
closed.close();

/** Frees the memory of a buffer at once, by transferring it to a closed port. The buffer is empty afterwards. */
export function freeBuffer(buffer: ArrayBuffer): void {
  closed.postMessage(undefined, [buffer]);
}
