// Clusters in generic code, in unions and in exported declarations.
import { Supervisor, type Engine, type SupervisorOf } from "flotilla";
import * as f from "flotilla";
import * as t from "flotilla/testing";
import { Counter, is, machine, Seats, Stock } from "../machines.js";
declare const s: Supervisor, seats: SupervisorOf<Seats>, stock: SupervisorOf<Stock>, untyped: t.TestCluster;

// case: generic-in-the-machine
const send = async <M>(s: f.SupervisorOf<M>, command: f.CommandOf<M>): Promise<f.ResultOf<M>> => (await s.propose(command)).result;
const ask = <M>(s: f.SessionOf<M>, query: f.QueryOf<M>): Promise<f.AnswerOf<M>> => s.query(query);
const one = <M>(cluster: t.TestClusterOf<M>, command: f.CommandOf<M>) => cluster.one(command, 3);
const ring = <M>(s: f.SupervisorOf<M>, query: f.QueryOf<M>, command: f.CommandOf<M>) => s.alarm(query, command);
is<number | boolean>()(await send(seats, { op: "clear" }));
is<number | string | undefined>()(await ask(seats.session(), "free"));

// case: generic-passed-on-as-untyped
declare function monitor(engine: Engine): void;
declare function close(s: Supervisor): Promise<void>;
function manage<M>(s: SupervisorOf<M>) { monitor(s); return close(s); }
await manage(stock);

// case: generic-start
async function start<Class>() {
  const s = await Supervisor.start<Class>({ machine });
  process.on("SIGTERM", () => void s.stop());
  return s;
}
is<number>()(await (await start<typeof Counter>()).query("total"));

// case: union-of-callers
declare const either: f.Supervisor | f.Session | f.Peer | f.Engine, orTest: f.Session | t.TestCluster;
await either.query<number>(1, { timeoutMs: 1 });
await either.propose(1);
await orTest.query(1);
await orTest.propose(1);
declare const cluster: f.Supervisor | t.TestCluster | f.Engine, owner: f.Supervisor | f.SupervisorOf<Seats>;
cluster.session();
owner.peer("a");

// case: simulated-cluster-where-any-is-expected
declare function exercise(cluster: Promise<t.TestCluster>): void;
exercise(t.simulateCluster({ peers: 2, machine }));
const start: (options: t.ClusterOptions) => Promise<t.TestCluster> = (options) => t.simulateCluster({ ...options, seed: 1 });

// case: redeploy-gives-the-types-of-the-next-machine
const threads = await (await t.spawnCluster<typeof Stock>({ machine })).redeploy<typeof Counter>(machine, { kill: true });
is<number>()(await threads.query("total"));
await threads.addPeer();
const simulated = await (await t.simulateCluster({ machine: Stock })).redeploy(Counter);
is<number>()(await simulated.query("total"));
await simulated.clock.advance(1);
is<number>()(await (await untyped.redeploy<typeof Counter>(machine)).query("total"));
export const both: t.TestCluster<typeof Counter>[] = [threads, simulated];

// case: exported-methods-have-nameable-types
export const [propose, query, alarm] = [stock.propose.bind(stock), seats.query.bind(seats), stock.alarm.bind(stock)];
export const [ask, remove, watch] = [s.query.bind(s), s.removePeer.bind(s), untyped.watch.bind(untyped)];
