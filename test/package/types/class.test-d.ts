// A class as the option `machine` types the cluster, without a type argument.
import { type ClusterOf, Supervisor } from "flotilla";
import { Host } from "flotilla/hosts";
import { simulate, simulateCluster, spawnCluster } from "flotilla/testing";
import { Counter, type Same } from "./machines.ts";

class Located extends Counter {
  static module = import.meta.url;
}

const etcd = { hosts: "127.0.0.1", prefix: "counter/" };
const supervisor = await Supervisor.start({ machine: Located });
const withOptions = await Supervisor.start({ machine: { module: Located, options: { start: 1 } } });
const shared = await Supervisor.start({ machine: Located, directory: "data", attach: true });
const host = await Host.start({ etcd, machine: Located });
const spawned = await spawnCluster({ machine: Located });
const simulated = await simulateCluster({ machine: Located });
const redeployed = await (await spawnCluster()).redeploy(Located);
await simulate({ machine: Located, from: { module: Located, options: { start: 1 } } });

const all = [supervisor, withOptions, shared, host, spawned, simulated, redeployed] as const;
export const typed: Same<(typeof all)[number]["query"], ClusterOf<Located>["query"]> = true;
const byClass: readonly ClusterOf<typeof Located>[] = all;
export const byInstance: readonly ClusterOf<Located>[] = byClass;

const byUrl = await Supervisor.start({ machine: { module: "./counter.ts", options: 1 } });
export const untyped: Same<typeof byUrl, Supervisor> = true;

// @ts-expect-error: a wrong command
await supervisor.propose({ ad: 1 });
// @ts-expect-error: wrong options
await Supervisor.start({ machine: { module: Located, options: { start: "1" } } });
// @ts-expect-error: a class that names no module
await Supervisor.start({ machine: Counter });
// @ts-expect-error: a misspelled option
await Supervisor.start({ machine: Located, directry: "data" });
