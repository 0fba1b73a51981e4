import { setTimeout as sleep } from "node:timers/promises";
import { sum } from "../../src/base/quantiles.ts";
import { EtcdServers, hasEtcd } from "../../test/services/hosts/etcd-servers.ts";
import type { BurstResult } from "../helpers/burst.ts";
import { type Forked, startEach } from "../helpers/subject.ts";
import type { FlotillaSubject, Subject } from "./subject.ts";
import { BUILDS, type Case, type Figures, type Trial } from "./trial.ts";

// Hosts, each in a separate process, write to one object on a three-member etcd cluster.

const ITEMS = 1_000;
const ON_ETCD = { contestants: BUILDS, skipped: hasEtcd ? undefined : "etcd is not in the PATH" };

type Hosts = readonly [Forked<FlotillaSubject>, ...Subject[]];

/** One host beside three. @param outstanding for each host. */
export function hotObject(outstanding: number): Case {
  const measure = (trial: Trial, count: number) =>
    withHosts(trial, count, outstanding, async (hosts) => {
      const before = await hosts[0].total();
      const results = await loadAll(hosts, outstanding, trial.seconds);
      const applied = (await hosts[0].total()) - before;
      const acknowledged = sum(results.map(({ calls }) => calls));
      if (applied !== acknowledged) throw new Error(`${acknowledged} calls were acknowledged, and ${applied} applied`);
      return results;
    });
  return {
    ...ON_ETCD,
    run: async (trial) => ({
      ...figuresOf("one host", await measure(trial, 1)),
      ...figuresOf("three hosts", await measure(trial, 3)),
    }),
  };
}

/** One of three hosts gets SIGKILL halfway through the measurement. The trial fails if a call of another host does. */
export function killedHost(outstanding: number): Case {
  return {
    ...ON_ETCD,
    run: (trial) =>
      withHosts(trial, 3, outstanding, async ([victim, ...survivors]) => {
        // Its load would last beyond the kill, so it always rejects.
        victim.load({ outstanding, seconds: 2 * trial.seconds }).catch(() => {});
        const killing = sleep(trial.seconds * 500).then(victim.kill);
        const [results] = await Promise.all([loadAll(survivors, outstanding, trial.seconds), killing]);
        return figuresOf("two survivors", results);
      }),
  };
}

/** Starts a fresh etcd and its hosts, warms them up, and stops them all after `use`. */
async function withHosts<Result>(
  trial: Trial,
  count: number,
  outstanding: number,
  use: (hosts: Hosts) => Promise<Result>,
): Promise<Result> {
  await using servers = await EtcdServers.start();
  const data = {
    workload: "stock",
    size: ITEMS,
    options: { etcd: { hosts: servers.hosts, prefix: "bench/" } },
  } as const;
  await using first = await trial.openFilled(data);
  await using others = await startEach(Array(count - 1).fill(data), trial.open);
  await loadAll([first, ...others], outstanding, trial.warmUp);
  return await use([first, ...others]);
}

export function loadAll(hosts: readonly Subject[], outstanding: number, seconds: number): Promise<BurstResult[]> {
  return Promise.all(hosts.map((host) => host.load({ outstanding, seconds })));
}

/** The total rate, each one's share, and the longest call. */
export function figuresOf(who: string, results: readonly BurstResult[]): Figures {
  const rates = results.map(({ rate }) => rate).toSorted((one, other) => other - one);
  const each = rates.length > 1 ? rates.map((rate, at) => [`${who}, host ${at + 1} by rate, calls/s`, rate]) : [];
  return {
    [`${who}, calls/s`]: sum(rates),
    ...Object.fromEntries(each),
    [`${who}, longest call, ms`]: Math.max(...results.map(({ longestMs }) => longestMs)),
  };
}
