import { once } from "node:events";
import { MessageChannel } from "node:worker_threads";
import { expect, it, onTestFinished } from "vitest";
import { enclose } from "../../../src/base/system/own-messages.ts";
import { probeMachine } from "../../../src/cluster/deploy/probe/probe-machine.ts";
import { parseOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { Parent } from "../../../src/cluster/threads/parent.ts";
import { open, Supervisor } from "../../../src/index.ts";
import { FOREIGN } from "./fixtures/chatter.ts";
import type classes from "./fixtures/chatty-classes.ts";

const machine = new URL("fixtures/chatty-machine.ts", import.meta.url);
const patient = { timeoutMs: 60_000 };

it("a thread receives only flotilla's messages, with the event loop or without", async () => {
  const { port1, port2 } = new MessageChannel();
  onTestFinished(() => port1.close());
  const parent = new Parent(port2);
  const post = (own: string) => [...FOREIGN, enclose(own)].map((message) => port1.postMessage(message));
  post("first");
  expect([parent.receive(), parent.receive()]).toEqual(["first", undefined]);
  post("second");
  expect(await new Promise((resolve) => parent.listen(resolve))).toBe("second");
  parent.send("reply");
  expect(await once(port1, "message")).toEqual([enclose("reply")]);
});

it.each([false, true])("what a machine posts does not disturb its peer (reuseThreads: %s)", async (reuseThreads) => {
  await using supervisor = await Supervisor.start({ machine, peers: 1, reuseThreads });
  expect((await supervisor.propose(2, patient)).result).toBe(2);
  expect((await supervisor.propose(3, patient)).result).toBe(5);
  expect(await supervisor.peers[0]?.status()).toMatchObject({ state: "up", incarnation: 1 });
});

it("what a class posts is not taken for a result", async () => {
  const url = new URL("fixtures/chatty-classes.ts", import.meta.url);
  await using app = await open<typeof classes>(url, { peers: 1, reuseThreads: false });
  const cart = app.Cart.get("ada", patient);
  expect([await cart.add("bolt"), await cart.add("nut")]).toEqual([1, 2]);
});

it("what a machine posts is not taken for the result of its check", async () => {
  const { declaration } = await probeMachine({ machine: parseOptions({ machine }).machine, stores: [] }, 0);
  expect(declaration).toMatchObject({ isDurable: false });
});
