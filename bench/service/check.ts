import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Line, type Service, totalOf } from "./service.ts";

const MAX_CHARGE_MS = 30_000;

/**
 * Checks that a contestant does all the work: the same requests, some of them repeated or concurrent, must bring each
 * to the same state. It leaves one order, with a number and a customer that no workload uses.
 * @throws AssertionError
 */
export async function checkService(service: Service): Promise<void> {
  const [id, number, customer] = [randomUUID(), -1, "checker"];
  const lineOf = (at: number): Line => ({ sku: `sku-${at}`, quantity: 2, cents: 100 + at });
  const placed = [lineOf(0), lineOf(1)];
  const concurrent = Array.from({ length: 8 }, () => lineOf(2));
  const repeated = [3, 4, 5, 6].map(lineOf);
  const twice = async (request: (key: string) => Promise<unknown>) => {
    const key = randomUUID();
    await request(key);
    await request(key);
  };
  await twice((key) => service.place(id, number, customer, placed, key));
  await Promise.all(concurrent.map((line) => service.add(id, line, randomUUID())));
  for (const line of repeated) await twice((key) => service.add(id, line, key));

  const isPaid = async () => ((await service.view(id)) as { status: string }).status === "paid";
  for (const end = Date.now() + MAX_CHARGE_MS; !(await isPaid()) && Date.now() < end;) await sleep(10);

  const added = [...concurrent, ...repeated];
  const total = totalOf([...placed, ...added]);
  assert.deepEqual(await service.view(id), { number, status: "paid", lines: added.slice(-5), total });
  assert.equal((await service.list(customer)).length, 1);
  const events = added.map(({ sku }) => ({ added: sku }));
  assert.deepEqual(await service.effects(id, events.length), { events, timers: 1, tasks: 0 });
}
