// What a class as the type argument gives. package.slow.test.ts also compiles this against the packed declarations.
import { type PeerOf, type SessionOf, Supervisor, type TypedCalls } from "flotilla";
import { simulateCluster, spawnCluster, type TestCluster } from "flotilla/testing";
import { Counter, DurableCounter, type Same } from "./machines.ts";

const module = "./counter.ts";
const machine = { module, options: { start: 1 } };

const supervisor = await Supervisor.start<typeof Counter>({ machine });
const shared = await Supervisor.start<typeof Counter>({ machine, directory: "data", attach: true });
const spawned = await spawnCluster<typeof Counter>({ machine });
const simulated = await simulateCluster<typeof Counter>({ machine });
const inferred = await simulateCluster({ machine: { module: Counter, options: { start: 1 } } });
const either: TestCluster<typeof Counter> = spawned;
const durable = [
  await Supervisor.start<typeof DurableCounter>({ machine }),
  await Supervisor.start<typeof DurableCounter>({ machine, directory: "data", attach: true }),
  await spawnCluster<typeof DurableCounter>({ machine }),
  await simulateCluster<typeof DurableCounter>({ machine }),
  await simulateCluster({ machine: DurableCounter }),
] as const;

/** Compiles only if `propose` and `query` have exactly the types of these machines, in each member of a union. */
declare function expectTyped<Subject>(subjects: readonly Subject[], isTyped: IsTyped<Subject>): void;
type IsTyped<Subject> = false extends Checks<Subject> ? never : true;
type Checks<Subject> = Subject extends { propose: unknown; query: unknown }
  ? Same<Subject["propose"], TypedCalls<Counter>["propose"]> | Same<Subject["query"], TypedCalls<Counter>["query"]>
  : false;

const clusters = [supervisor, shared, spawned, simulated, inferred, either, ...durable] as const;
expectTyped(clusters, true);
// @ts-expect-error: the check itself notices an untyped cluster
expectTyped([supervisor, await Supervisor.start()] as const, true);

const peers = [
  supervisor.peer("p1"),
  await supervisor.leader(),
  await supervisor.transferLeadership(),
  await supervisor.addPeer(),
  await supervisor.replacePeer("p1"),
  await spawned.checkOneLeader(),
  await simulated.checkOneLeader(),
  await simulated.leader(),
  durable[0].peer("p1"),
] as const;
expectTyped(peers, true);
export const sameLists: Same<typeof supervisor.peers | typeof simulated.peers, readonly PeerOf<Counter>[]> = true;
export const sameOwner: Same<typeof shared.supervisor, typeof supervisor | undefined> = true;
export const sameSessions: Same<
  ReturnType<(typeof clusters)[number]["session"]>,
  SessionOf<Counter> | SessionOf<DurableCounter>
> = true;

const { result } = await supervisor.propose({ add: 1 });
const answer = await supervisor.query("total");
export const sameResults: Same<[typeof result, typeof answer], [number, number]> = true;
// @ts-expect-error: a wrong command
await supervisor.propose({ ad: 1 });
// @ts-expect-error: a wrong command, although the result is asserted
await supervisor.propose<string>({ ad: 1 });
// @ts-expect-error: a wrong query
await supervisor.query("totl");
// @ts-expect-error: a wrong result
export const proposed: { result: string } = await supervisor.propose({ add: 1 });
// @ts-expect-error: a wrong answer
export const text: string = await supervisor.query("total");
// @ts-expect-error: a wrong command
await durable[0].propose({ ad: 1 });
// @ts-expect-error: a wrong query
await supervisor.peer("p1").query("totl");
// @ts-expect-error: a wrong command
await spawned.one({ ad: 1 }, 3);
// @ts-expect-error: a wrong command
await simulated.begin("p1", { ad: 1 });

const session = shared.session();
const results = [
  (await session.propose({ add: 1 })).result,
  await session.query("total"),
  (await session.read("total")).answer,
] as const;
export const sameInSessions: Same<typeof results, readonly [number, number, number]> = true;
// @ts-expect-error: a wrong command
await session.propose({ ad: 1 });
// @ts-expect-error: a wrong query
await session.query("totl");
// @ts-expect-error: a wrong query
await session.read("totl");
// @ts-expect-error: a wrong result
export const proposedInSession: { result: string } = await session.propose({ add: 1 });
// @ts-expect-error: a wrong answer
export const textInSession: string = await session.query("total");
// @ts-expect-error: a wrong answer
export const read: { answer: string } = await session.read("total");

// @ts-expect-error: wrong options
await Supervisor.start<typeof Counter>({ machine: { module, options: { start: "1" } } });
// @ts-expect-error: wrong options
await Supervisor.start<typeof DurableCounter>({ machine: { module, options: { start: 1, stp: 1 } } });
// @ts-expect-error: wrong options
await Supervisor.start<typeof Counter>({ machine: { module, options: {} }, directory: "data", attach: true });
// @ts-expect-error: wrong options
await spawnCluster<typeof Counter>({ machine: { module, options: { start: "1" } } });
// @ts-expect-error: wrong options
await simulateCluster<typeof Counter>({ machine: { module, options: { start: "1" } } });
// @ts-expect-error: wrong options
await simulateCluster<typeof Counter>({ machine: { module: Counter, options: { start: "1" } } });
// @ts-expect-error: wrong options
await simulateCluster({ machine: { module: Counter, options: { start: 1, stp: 1 } } });

// `durable = true` without `readonly` is a boolean to TypeScript.
declare const Loose: new () => Omit<DurableCounter, "durable"> & { durable: boolean };
expectTyped([await Supervisor.start<typeof Loose>(), await spawnCluster<typeof Loose>()] as const, true);
