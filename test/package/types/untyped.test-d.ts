// Programs that name no class, or mix typed and untyped code.
import {
  type Engine,
  KeyValueMap,
  type MachineOptions,
  type Peer,
  type Session,
  type SessionOf,
  type SharedCluster,
  type StateMachine,
  Supervisor,
  type SupervisorOf,
  type SupervisorOptions,
} from "flotilla";
import { KvClient } from "flotilla/kv";
import {
  type Cluster,
  type ClusterOptions,
  runNemesis,
  type SimulatedCluster,
  type SimulatedClusterOptions,
  simulateCluster,
  spawnCluster,
  type TestCluster,
} from "flotilla/testing";
import { Counter, Notes, type Same } from "./machines.ts";

const module = "./counter.ts";
declare const onThreads: boolean;

const plain = await Supervisor.start({ machine: { module, options: "any" } });
const shared = await Supervisor.start({ directory: "data", attach: true });
const unrecognised = [
  // biome-ignore lint/suspicious/noExplicitAny: a class from a module without types.
  await Supervisor.start<any>(),
  await Supervisor.start<Counter>(),
  await Supervisor.start<DateConstructor>(),
] as const;
export const sameWithoutClass: Same<[typeof plain, typeof shared], [Supervisor, SharedCluster]> = true;
for (const supervisor of [plain, ...unrecognised]) await supervisor.propose("anything");
export const inferredAnswer: string = await plain.query(1);
export const inferredInTest: string = await (await simulateCluster()).query(1);
await (onThreads ? await spawnCluster() : await simulateCluster()).propose("anything");
await (onThreads ? plain : shared).session().query("anything");
await (onThreads ? await spawnCluster<typeof Notes>() : await simulateCluster<typeof Notes>()).propose("note");

// Options that were declared without a class.
declare const options: SupervisorOptions;
declare const machine: MachineOptions;
declare const clusterOptions: ClusterOptions;
declare const simulatedOptions: SimulatedClusterOptions;
const typed = await Supervisor.start<typeof Counter>(options);
const spawned = await spawnCluster<typeof Counter>({ ...clusterOptions, machine });
const simulated = await simulateCluster<typeof Counter>(clusterOptions);
await simulateCluster(simulatedOptions);
await simulateCluster({ machine: { module, options: { any: 1 } } });
await simulateCluster({ machine: { module: Notes, options: "ignored" } });
await simulateCluster<Counter>({ machine: { module: Counter, options: { start: 1 } } });
await Supervisor.start<typeof Counter>({ machine: module });
await Supervisor.start<typeof Counter>({ machine: { module, options: undefined } });

// A typed value is also an untyped one, and the reverse.
export const asPlain: [Supervisor, Engine, Session, Peer, Cluster, TestCluster, SimulatedCluster] = [
  typed,
  typed,
  typed.session(),
  typed.peer("p1"),
  spawned,
  spawned,
  simulated,
];
export const asTyped: [SupervisorOf<Counter>, SessionOf<Counter>, TestCluster<typeof Counter>, typeof typed.peers] = [
  plain,
  plain.session(),
  await spawnCluster(),
  plain.peers,
];
declare const anyCluster: TestCluster;
declare const counter: SupervisorOf<Counter>;
export const byAnotherType: [TestCluster<Counter>, SupervisorOf<StateMachine>] = [anyCluster, counter];
export const byInterface: SupervisorOf<StateMachine<{ add: number }, number, "total", number>> = counter;
new KvClient(await Supervisor.start<typeof KeyValueMap>());
new KvClient(await simulateCluster({ machine: KeyValueMap }));
await runNemesis(simulated, []);
await runNemesis(spawned, []);

// The caller knows more about a result than the class says.
interface Saved {
  readonly id: number;
}
const notes = await Supervisor.start<typeof Notes>();
export const count: number = await notes.query("count");
export const last: string = await notes.session().query("last");
(await notes.query<string>("last")).trim();
(await notes.propose<Saved>("note")).result.id.toFixed();
(await notes.session().propose<Saved>("note")).result.id.toFixed();
(await notes.session().read<string | null>("last")).answer?.trim();
(await notes.peer("p1").query<number>("count")).toFixed();

export async function withAnyClass<Class>(given: SupervisorOptions): Promise<Supervisor> {
  const supervisor = await Supervisor.start<Class>(given);
  await supervisor.peer("p1").start();
  await (await spawnCluster<Class>()).stop();
  return supervisor;
}

export async function withAnyMachine<Machine extends StateMachine>(
  supervisor: SupervisorOf<Machine>,
  cluster: SimulatedCluster<Machine>,
): Promise<[Supervisor, Engine]> {
  return [supervisor, cluster];
}

export async function withAnyOptions<Options>(module: new (options: Options) => Counter, options: Options) {
  await simulateCluster({ machine: { module, options } });
}

export async function withUnknownOptions(module: new (options: never) => Counter, options: unknown) {
  await simulateCluster({ machine: { module, options } });
}
