import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { createGates, nextGate, retireGate } from "../../../src/actors/shared/gates.ts";
import { GateState } from "../../../src/storage/gate.ts";
import { builtUrl } from "../../built/compiled.ts";

const EXITING = `
  const { url, gates } = require("node:worker_threads").workerData;
  import(url).then(({ guardExit }) => {
    guardExit(gates);
    process.exit(0);
  });
`;

test("an exiting thread requests all gates at once, and waits for a start that takes seconds", async () => {
  const gates = new Int32Array(createGates());
  const held = [nextGate(gates), nextGate(gates)] as number[];
  const url = `${builtUrl()}src/actors/shared/gates.js`;
  const thread = new Worker(EXITING, { eval: true, workerData: { url, gates } });
  onTestFinished(() => void thread.terminate());
  const exited = once(thread, "exit");
  await expect.poll(() => Atomics.load(gates, held[0] as number), { timeout: 60_000 }).toBe(GateState.wanted);
  await delay(1_500);
  expect(held.map((gate) => Atomics.load(gates, gate))).toEqual([GateState.wanted, GateState.wanted]);
  for (const gate of held) retireGate(gates, gate);
  expect(await exited).toEqual([0]);
});
