import { setTimeout as sleep } from "node:timers/promises";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { type Client, FILL_OUTSTANDING } from "./workloads.ts";

/** Timers that are due at even intervals. */
export interface TimerLoad {
  readonly count: number;
  readonly seconds: number;
}

/** Timers must be set at this rate or faster, or the first is due before the last is set. */
const SET_PER_MS = 8;

/** Sets timers on `size` objects in rotation, and waits for them. @returns their lateness in milliseconds. */
export async function runTimers(client: Client, size: number, { count, seconds }: TimerLoad): Promise<number[]> {
  const first = Date.now() + count / SET_PER_MS;
  const dueOf = (at: number) => Math.round(first + (at / count) * seconds * 1_000);
  await forEachIndex(count, FILL_OUTSTANDING, (at) => client.remindAt(`item ${at % size}`, dueOf(at)));
  if (Date.now() > first) throw new Error("the first timer was due before the last was set: the machine is too busy");
  await sleep(dueOf(count) - Date.now());
  while ((await client.lateness(`item ${(count - 1) % size}`)).length < count / size) await sleep(100);
  const lateness: number[] = [];
  await forEachIndex(size, FILL_OUTSTANDING, async (at) => lateness.push(...(await client.lateness(`item ${at}`))));
  if (lateness.length !== count) throw new Error(`${count} timers were set, and ${lateness.length} have run`);
  return lateness;
}
