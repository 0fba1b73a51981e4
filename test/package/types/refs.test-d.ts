// A path may be a URL, and a peer's id may be its handle.
import * as flotilla from "flotilla";
import { startEtcd } from "flotilla/etcd";
import { KvClient } from "flotilla/kv";
import * as testing from "flotilla/testing";
import type { Same } from "./machines.ts";

declare class Counter {
  constructor(options: { step: number });
  apply(command: number): number;
  query(): number;
  snapshot(): Uint8Array;
  restore(chunks: Iterable<Uint8Array>): void;
}
declare class Cart {
  add(): void;
}
declare const url: URL;
declare const peer: flotilla.Peer;
const peers = [peer, "p2"];

const supervisor = await flotilla.Supervisor.start({ directories: [url, "data"], record: url, peers });
await flotilla.Supervisor.start({ directory: url, attach: true });
await flotilla.open({ Cart }, { directory: url });
await flotilla.replicate(Cart, { directory: url });
await flotilla.restore(url, url, { peers });
await (await startEtcd({ directory: url })).faults.isolate(peer);
await supervisor.addPeer({ id: peer, directory: url });
await supervisor.replacePeer(peer, { directory: url });
await supervisor.session({ via: peers }).read(1, { via: peers });
await (await testing.spawnCluster({ record: url })).crash(peer);
new KvClient(supervisor, { via: peers });
testing.drawNemesis({ seed: 1, peers, forMs: 1 });

const simulated = await testing.simulateCluster({ machine: Counter, peers });
await simulated.crash(peer);
await simulated.faults.hold({ from: peer, to: peers });
export const declaredOptions: [flotilla.SupervisorOptions, flotilla.QueryOptions, flotilla.AddPeerOptions] = [
  { directory: url, peers },
  { via: peers },
  { id: peer, directory: url },
];
const faults: flotilla.Faults = supervisor.faults;
await faults.isolate(peer);

declare const declared: testing.SimulatedClusterOptions<typeof Counter>;
const fromDeclared = await testing.simulateCluster(declared);
export const inferred: Same<typeof simulated | typeof fromDeclared, testing.SimulatedCluster<Counter>> = true;
export const simulate = <Machine extends flotilla.StateMachine>(options: testing.SimulatedClusterOptions<Machine>) =>
  testing.simulateCluster(options);
declare const ofCart: flotilla.ReplicateOptions<typeof Cart>;
const cart = await flotilla.replicate(url, ofCart);
export const sameClass: Same<typeof cart, flotilla.Replicated<typeof Cart>> = true;

// @ts-expect-error: a misspelt option
await flotilla.Supervisor.start({ directory: url, peer: 3 });
// @ts-expect-error: a handle is not a path
await flotilla.open({ Cart }, { directory: peer });
