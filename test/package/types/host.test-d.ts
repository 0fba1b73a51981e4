// A host has the types of a supervisor, which typed.test-d.ts checks in full.
import type { Engine, SupervisorOf } from "flotilla";
import { Host, type HostOptions } from "flotilla/hosts";
import type { Counter, DurableCounter, Same } from "./machines.ts";

const module = "./counter.ts";
const etcd = { hosts: "127.0.0.1", prefix: "counter/" };
const host = await Host.start<typeof Counter>({ etcd, machine: { module, options: { start: 1 } } });
declare const options: HostOptions;
const durable = await Host.start<typeof DurableCounter>(options);

type Calls = "propose" | "query" | "session";
export const sameCalls: Same<Pick<typeof host, Calls>, Pick<SupervisorOf<Counter>, Calls>> = true;
export const untyped: [Host, Engine] = [host, durable];
export const sameWithoutClass: Same<Awaited<ReturnType<typeof Host.start>>, Host> = true;

// @ts-expect-error: a wrong command
await host.propose({ ad: 1 });
// @ts-expect-error: a wrong query
await durable.session().query("totl");
// @ts-expect-error: a wrong answer
export const text: string = await host.query("total");
// @ts-expect-error: wrong options
await Host.start<typeof Counter>({ etcd, machine: { module, options: { start: "1" } } });
