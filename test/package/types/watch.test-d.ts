// `watch` and `alarm` have the machine's types on every kind of cluster.
import { Supervisor } from "flotilla";
import { Host } from "flotilla/hosts";
import { simulateCluster, spawnCluster } from "flotilla/testing";
import type { Counter, Same } from "./machines.ts";

const machine = { module: "./counter.ts", options: { start: 1 } };
const supervisor = await Supervisor.start<typeof Counter>({ machine });
const shared = await Supervisor.start<typeof Counter>({ machine, directory: "data", attach: true });
const host = await Host.start<typeof Counter>({ machine, etcd: { hosts: ["127.0.0.1:2379"], prefix: "app/" } });
const spawned = await spawnCluster<typeof Counter>({ machine });
const simulated = await simulateCluster<typeof Counter>({ machine });

const watches = [
  supervisor.watch("total"),
  shared.watch("total"),
  host.watch("total"),
  spawned.watch("total"),
  simulated.watch("total", { signal: AbortSignal.abort() }),
] as const;
export const sameAnswers: Same<(typeof watches)[number], AsyncGenerator<number, void, undefined>> = true;
export const asserted: AsyncIterable<string> = supervisor.watch<string>("total");
// @ts-expect-error: a wrong answer
export const texts: AsyncIterable<string> = supervisor.watch("total");
// @ts-expect-error: a wrong query
supervisor.watch("totl");

await supervisor.alarm("total", { add: 1 });
await supervisor.alarm("total", { add: 1 }, { hasMore: (total) => total < 10 });
// @ts-expect-error: a wrong result
await supervisor.alarm("total", { add: 1 }, { hasMore: (total) => total.left > 0 });
// @ts-expect-error: a wrong query
await supervisor.alarm("totl", { add: 1 });
// @ts-expect-error: a wrong command
await shared.alarm("total", { ad: 1 });
// @ts-expect-error: a wrong command
await host.alarm("total", { ad: 1 });
// @ts-expect-error: a wrong command
await spawned.alarm("total", { ad: 1 });
// @ts-expect-error: a wrong command
await simulated.alarm("total", { ad: 1 });

export const untyped: readonly [Supervisor, Host] = [supervisor, host];
