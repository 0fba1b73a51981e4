import { MessageChannel } from "node:worker_threads";
import { expect, it, onTestFinished } from "vitest";
import { Inbox, messagesOf } from "../../../src/actors/transport/inbox.ts";

/** An inbox of two ports that logs what it delivers, and their other ends. */
function setUp() {
  const [first, second] = [new MessageChannel(), new MessageChannel()];
  const log: unknown[] = [];
  const inbox = new Inbox([
    { next: messagesOf(first.port1), receive: (message) => log.push(message) },
    { next: messagesOf(second.port1), receive: (message) => log.push(message) },
  ]);
  onTestFinished(() => {
    first.port1.close();
    second.port1.close();
  });
  return { inbox, log, first: first.port2, second: second.port2 };
}

it("delivers the queued messages of all ports, each port's in order", () => {
  const { inbox, log, first, second } = setUp();
  for (let at = 0; at < 3; at++) {
    second.postMessage(`b${at}`);
    first.postMessage(`a${at}`);
  }
  expect(inbox.drain()).toBe(true);
  expect(log).toEqual(["a0", "a1", "a2", "b0", "b1", "b2"]);
});

it("stops at the byte limit, and continues with the next drain", () => {
  const { port1, port2 } = new MessageChannel();
  onTestFinished(() => port1.close());
  const log: unknown[] = [];
  const weigh = (message: unknown) => (message as number) << 20;
  const inbox = new Inbox([{ next: messagesOf(port1), receive: (message) => log.push(message), weigh }]);
  for (const mebibytes of [1, 3, 5, 20, 1]) port2.postMessage(mebibytes);
  expect([inbox.drain(), ...log]).toEqual([false, 1, 3, 5]);
  expect([inbox.drain(), ...log]).toEqual([false, 1, 3, 5, 20]);
  expect([inbox.drain(), ...log]).toEqual([true, 1, 3, 5, 20, 1]);
});

it("stops at the message limit, reports that, and loses nothing", () => {
  const { inbox, log, first } = setUp();
  const count = 20_000;
  for (let at = 0; at < count; at++) first.postMessage(at);
  expect(inbox.drain()).toBe(false);
  expect(log.length).toBeLessThan(count);
  let isEmpty = false;
  while (!isEmpty) isEmpty = inbox.drain();
  expect(log).toEqual(Array.from({ length: count }, (_, at) => at));
});
