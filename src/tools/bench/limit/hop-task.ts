import { Inbox, messagesOf } from "../../../actors/transport/inbox.ts";
import { sleep, wake, wakeupCount } from "../../../actors/transport/wakeup.ts";
import type { Port } from "../../../cluster/threads/task.ts";
import { performance } from "../../../timers.ts";
import { percentilesOf, type Sample } from "../harness/figures.ts";
import { Latencies } from "../harness/latencies.ts";

/** One of two threads that send a message back and forth. */
export interface HopTask {
  readonly role: "ping" | "pong";
  /** How the threads wait for a message: in the event loop, or on a wake-up signal, as peers do. */
  readonly way: "loop" | "wakeup";
  readonly port: Port;
  /** Two words: the wake-up signals of ping and pong. */
  readonly wakeups: SharedArrayBuffer;
  /** How long to measure, after a warm-up of the same length. */
  readonly seconds: number;
}

const MAX_SLEEP_MS = 1_000;

/** Sends or echoes messages until the time is up. Ping then sends an empty message, which stops pong. */
export default async function hop(task: HopTask): Promise<Sample> {
  const { role, port, seconds } = task;
  const latencies = new Latencies();
  const from = performance.now();
  let sentAt = from;
  let isOver = false;
  const send = (bytes: number) => {
    sentAt = performance.now();
    port.postMessage(new Uint8Array(bytes));
    if (task.way === "wakeup") wake(new Int32Array(task.wakeups), role === "ping" ? 1 : 0);
  };
  const receive = (message: unknown) => {
    if (role === "pong") {
      isOver = (message as Uint8Array).byteLength === 0;
      if (!isOver) send(64);
      return;
    }
    const now = performance.now();
    const isWarm = now - from > seconds * 1_000;
    if (isWarm) latencies.record(now - sentAt);
    isOver = now - from > seconds * 2_000;
    send(isOver ? 0 : 64);
  };
  if (role === "ping") send(64);
  if (task.way === "wakeup") receiveByWakeup(task, receive, () => isOver);
  else await receiveByEventLoop(port, receive, () => isOver);
  port.close();
  return percentilesOf({ "p50 ms": latencies, "p99 ms": latencies });
}

function receiveByWakeup(
  { port, wakeups, role }: HopTask,
  receive: (message: unknown) => void,
  isOver: () => boolean,
): void {
  const words = new Int32Array(wakeups);
  const own = role === "ping" ? 0 : 1;
  const mailbox = new Inbox([{ next: messagesOf(port), receive }]);
  while (!isOver()) {
    const seen = wakeupCount(words, own);
    mailbox.drain();
    if (!isOver()) sleep(words, own, seen, MAX_SLEEP_MS);
  }
}

function receiveByEventLoop(port: Port, receive: (message: unknown) => void, isOver: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    port.on("message", (message) => {
      receive(message);
      if (isOver()) resolve();
    });
  });
}
