import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import type { EtcdOptions } from "../../../src/services/hosts/options.ts";
import { replicate } from "../../../src/services/object/replicate.ts";
import { EtcdServers, hasEtcd } from "../hosts/etcd-servers.ts";
import { Money, NewShop, OldShop } from "./fixtures/deployed-shop.ts";

/** Generous timeouts, only to catch hangs. */
const PATIENT = { timeoutMs: 300_000 };
const ON_ETCD = { skip: !hasEtcd, timeout: 600_000 };
const WRITERS_PER_HOST = 4;
const CENTS = 199;

/** What the clients of all hosts have seen. */
class History {
  /** The acknowledged orders, by number. */
  readonly orders = new Map<number, string>();
  /** Those that the new release has acknowledged. */
  readonly payments = new Map<string, Money>();
  readonly failures: unknown[] = [];
  lastNumber = 0;
  ids = 0;

  /** Waits for a condition. @throws the first failure of a client. */
  async until(condition: () => boolean): Promise<void> {
    while (this.failures.length === 0 && !condition()) await sleep(5);
    if (this.failures.length > 0) throw this.failures[0];
  }
}

/** Starts a host, with clients that write and read without a pause until it is stopped. */
async function startHost(Shop: typeof OldShop | URL, etcd: EtcdOptions, history: History) {
  const replicated = await replicate<typeof OldShop>(Shop, { etcd });
  const shop = replicated.with(PATIENT);
  const served = { writes: 0, reads: 0 };
  let isStopping = false;
  const write = async () => {
    const id = `order ${history.ids++}`;
    const acknowledged = history.lastNumber;
    const number = await shop.order(id, CENTS);
    expect(number, "an order comes after all that were acknowledged before it").toBeGreaterThan(acknowledged);
    expect(history.orders.get(number), "the other order with this number").toBeUndefined();
    history.orders.set(number, id);
    history.lastNumber = Math.max(history.lastNumber, number);
    if (Shop === NewShop) history.payments.set(id, new Money(CENTS));
    served.writes++;
  };
  const read = async () => {
    const acknowledged = history.lastNumber;
    expect(await shop.count(), "a read sees all acknowledged orders").toBeGreaterThanOrEqual(acknowledged);
    served.reads++;
  };
  const repeat = async (call: () => Promise<void>) => {
    while (!isStopping) await call();
  };
  const clients = [read, ...Array.from({ length: WRITERS_PER_HOST }, () => write)].map((call) =>
    repeat(call).catch((error) => history.failures.push(error)),
  );
  /** Stops with calls in flight, as a server does on SIGTERM. */
  const stop = async () => {
    isStopping = true;
    await Promise.all([replicated.stop(), ...clients]);
  };
  onTestFinished(stop);
  return { served, stop };
}

/** Starts etcd, and hosts of the old release under load. */
async function startFleet(count: number) {
  const servers = await EtcdServers.start(1);
  onTestFinished(() => servers.stop());
  const etcd = { hosts: servers.hosts, prefix: "shop/" };
  const history = new History();
  const hosts = await Promise.all(Array.from({ length: count }, () => startHost(OldShop, etcd, history)));
  /** Waits until every host has served further writes and reads. */
  const allServe = () => {
    const goals = hosts.map(({ served }) => ({ served, writes: served.writes + 20, reads: served.reads + 3 }));
    return history.until(() =>
      goals.every((goal) => goal.served.writes >= goal.writes && goal.served.reads >= goal.reads),
    );
  };
  await allServe();
  return { etcd, history, hosts, allServe };
}

test("a rolling deploy, its rollback and a second deploy fail no call and lose nothing", ON_ETCD, async () => {
  const { etcd, history, hosts, allServe } = await startFleet(3);
  for (const Shop of [NewShop, OldShop, NewShop]) {
    for (const [at, host] of hosts.entries()) {
      await host.stop();
      hosts[at] = await startHost(Shop, etcd, history);
      await allServe();
    }
  }
  await Promise.all(hosts.map((host) => host.stop()));
  expect(history.failures).toEqual([]);

  await using replicated = await replicate(NewShop, { etcd });
  const shop = replicated.with(PATIENT);
  expect(history.orders.size).toBe(history.ids);
  expect(await shop.allOrders()).toEqual(history.orders);
  // Strict equality compares classes too.
  expect(await shop.accounts()).toStrictEqual({
    payments: history.payments,
    revenue: new Money(history.payments.size * CENTS),
  });
});

test("none of three hosts starves on one hot object", ON_ETCD, async () => {
  const { etcd, history, hosts } = await startFleet(2);
  // Equal hosts share the wins by chance. A slow one loses every conflict unless the others wait for it.
  // It is given by URL, so that it does not block the thread of the others.
  hosts.push(await startHost(new URL("./fixtures/slow-shop.ts", import.meta.url), etcd, history));
  const before = hosts.map(({ served }) => served.writes);
  const writes = () => hosts.map(({ served }, at) => served.writes - (before[at] ?? 0));
  // The slow host gets its writes among the first few hundred of all hosts.
  const [wanted, limit] = [10, history.orders.size + 3_000];
  await history.until(() => Math.min(...writes()) >= wanted || history.orders.size >= limit);
  const counted = writes();
  await Promise.all(hosts.map((host) => host.stop()));
  expect(Math.min(...counted), `the writes of each host: ${counted}`).toBeGreaterThanOrEqual(wanted);
  expect(history.failures).toEqual([]);
});
