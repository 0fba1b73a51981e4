import type { Faults } from "../../actors/fault-control.ts";
import type { PeerAction, PeerBackend } from "../../actors/peer-handle.ts";
import type { PeerStatus } from "../../actors/shared/status-table.ts";
import { ClientNetwork } from "../../actors/transport/client-network.ts";
import { FaultTable } from "../../actors/transport/faults.ts";
import { type Counters, Network } from "../../actors/transport/network.ts";
import type { Packet } from "../../actors/transport/wire.ts";
import type { Outcome } from "../../base/deferred.ts";
import { RaftError } from "../../base/errors.ts";
import { unlessThrown } from "../../base/thrown.ts";
import type { Call } from "../../client/call.ts";
import type { Proposed, ProposeOptions, QueryOptions } from "../../client/call-options.ts";
import { type Backend, Client, findPeer } from "../../client/client.ts";
import { decodeWithin } from "../../machine/codec.ts";
import { seedCommands, setCommandSeed } from "../../machine/command-clock.ts";
import { forwardNamedImports, withClocks } from "../../machine/replace-clocks.ts";
import type { AppliedEntry, TraceStep } from "../../monitoring/trace.ts";
import type { PeerId } from "../../raft/message.ts";
import { Draw } from "../simulator/draw.ts";
import { orderedStream, type Stream } from "../simulator/sim-app.ts";
import { World } from "../simulator/world.ts";
import { AwaitedCalls } from "./awaited-calls.ts";
import { type ClusterSettings, planOf } from "./settings.ts";
import { LATENCY_MS, SimulatedPeer } from "./simulated-peer.ts";
import { VirtualTime } from "./virtual-time.ts";

/** A cluster comes to rest within ten seconds, or within this many election timeouts if that is longer. */
const SETTLE = { ms: 10_000, elections: 30 } as const;

/** Each peer's map keeps the changes since its own start. */
function mayDiffer(query: Uint8Array): boolean {
  const { op, after } = Object(decodeWithin(query, 0, query.length));
  return op === "changes" && typeof after === "number";
}

/**
 * The backend of a simulated cluster, as `OwnPeers` is that of a supervisor. The peers, their disks and the checks are the
 * world's. The client, the network and its faults are those that threads use.
 */
export class SimulatedPeers implements Backend, PeerBackend {
  /** The cluster's id, which follows from the seed. */
  readonly id: string;
  readonly client: Client;
  readonly network: ClientNetwork;
  readonly time: VirtualTime;
  readonly awaited: AwaitedCalls;
  readonly #settings: ClusterSettings;
  readonly #world: World;
  readonly #faults: FaultTable;
  readonly #links: Network;
  readonly #streams = new Map<string, Stream>();
  readonly #peers: readonly { readonly id: PeerId; readonly peer: SimulatedPeer }[];
  readonly #draw: Draw;
  readonly #onViolation: (violation: unknown) => void;
  #isHalted = false;

  /** @param onViolation called with what a check has thrown. It must call `halt`. */
  constructor(settings: ClusterSettings, onViolation: (violation: unknown) => void) {
    const { seed, peers: ids, electionMs, trace, createMachine, compareResults } = settings;
    this.#settings = settings;
    this.#onViolation = onViolation;
    this.#draw = new Draw(seed, "cluster");
    this.id = "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx".replace(/x/g, () => this.#draw.integer(0, 15).toString(16));
    if (settings.isCustom) forwardNamedImports();
    const supervision = {
      ids,
      send: (packet: Packet, at: number) => this.#send(packet, at),
      reportsOf: (id: PeerId) => {
        const peer = () => this.#peer(id);
        return {
          trace,
          onSnapshot: (...snapshot: Parameters<SimulatedPeer["onSnapshot"]>) => peer().onSnapshot(...snapshot),
          onSnapshotFailed: (error: RaftError) => peer().onSnapshotFailed(error),
        };
      },
    };
    const plan = planOf(settings);
    const world = this.#asMachine(
      () => new World({ plan, createMachine, compareResults, mayDiffer, next: () => ({}), supervision }),
    );
    this.#world = world;
    const time = new VirtualTime({
      queue: world.queue,
      settleMs: Math.max(SETTLE.ms, SETTLE.elections * electionMs[1]),
      run: (until, isDone) => this.#run(until, isDone),
      isAwaited: () => !this.awaited.isEmpty,
      awaited: () => this.awaited.list(),
      onSkip: (ms) => {
        for (const { clock } of world.peers) clock.jumpWall(ms);
      },
    });
    this.time = time;
    this.#faults = new FaultTable(ids);
    this.#links = new Network({
      peers: ids,
      faults: this.#faults,
      seed,
      schedule: time.background.after,
      deliver: (to, delivery) => world.deliver(ids.indexOf(to), delivery),
    });
    this.network = new ClientNetwork(this.#faults, new Draw(seed, "clients").random);
    const drawOwner = () => this.#draw.integer(1, 2 ** 32);
    this.client = new Client({ ...settings, retryMs: electionMs[1] * 2, clock: time.background, drawOwner }, this);
    this.awaited = new AwaitedCalls(time, this.client.proposer, seed);
    const environment = { settings, world, time, network: this.#links, client: this.client };
    this.#peers = world.peers.map((peer) => ({ id: peer.id, peer: new SimulatedPeer(peer, environment) }));
  }

  faults(): Faults {
    const table = this.#faults;
    const change =
      <Arguments extends unknown[]>(method: (...values: Arguments) => void) =>
      async (...values: Arguments) => {
        this.awaited.check();
        const before = this.#reach();
        method.apply(table, values);
        this.client.proposer.reroute();
        this.awaited.onChange();
        this.#announceReach(before);
        // The timer tells the clock that stalled calls have a new chance.
        await new Promise<void>((resolve) => this.time.clock.immediate(resolve));
      };
    return {
      partition: change<Parameters<Faults["partition"]>>(table.partition),
      isolate: change(table.isolate),
      connect: change(table.connect),
      heal: change(table.heal),
      link: change(table.link),
      all: change(table.all),
      client: change(table.client),
      labrpc: change(table.labrpc),
    };
  }

  counters(): Counters {
    this.awaited.check();
    return this.#links.counters();
  }

  /** The checks at the end of a run, for the peers that have applied the whole log. */
  checkAtEnd(): void {
    if (this.#isHalted) return;
    const { checker, peers } = this.#world;
    try {
      checker.checkRefused();
      if (!this.#settings.compareResults) return;
      for (const { process } of peers) {
        if (process?.lastApplied !== checker.commits.lastIndex) continue;
        const { machine } = process;
        // A machine whose `snapshot` is not written yet can still pass a short test.
        this.#asMachine(() => unlessThrown(() => machine.image()) && checker.compareAtEnd(machine));
      }
    } catch (violation) {
      this.#onViolation(violation);
    }
  }

  /** Ends all peers, and rejects what is awaited. Timers keep running, so that whatever waits for one ends too. */
  halt(reason: Error): void {
    this.#isHalted = true;
    this.#links.close();
    for (const { peer } of this.#peers) peer.close();
    this.awaited.end(reason);
    this.client.proposer.end(new RaftError("ERR_STOPPED", reason.message));
  }

  // What the handles of the peers use.

  propose(command: unknown, options: ProposeOptions | undefined, to: PeerId): Promise<Proposed> {
    return this.client.propose(command, options, to);
  }

  query(query: unknown, options: QueryOptions, to: PeerId): Promise<unknown> {
    return this.client.query(query, options, to);
  }

  status(id: PeerId): PeerStatus {
    return this.#peer(id).status;
  }

  control(action: PeerAction, id: PeerId): Promise<void> {
    return this.#inWorld((outcome) => this.#peer(id).control(action, outcome));
  }

  snapshot(id: PeerId): Promise<number> {
    return this.#inWorld((outcome) => this.#peer(id).snapshot(outcome));
  }

  // What the client uses.

  checkPeer(id: PeerId): void {
    this.#peer(id);
  }

  onCall(call: Call): void {
    this.awaited.onCall(call);
  }

  pause(ms: number): Promise<void> {
    return this.awaited.pause(ms);
  }

  onLeader(peer: PeerId, term: number): void {
    this.client.publish({ type: "leader", peer, term });
  }

  onApplied(peer: PeerId, incarnation: number, entries: readonly AppliedEntry[]): void {
    this.client.publish({ type: "applied", peer, incarnation, entries });
    this.awaited.onChange();
  }

  onTrace(peer: PeerId, incarnation: number, steps: readonly TraceStep[]): void {
    this.client.publish({ type: "trace", peer, incarnation, steps });
  }

  async close(): Promise<void> {
    this.halt(this.client.proposer.stopReason ?? new RaftError("ERR_STOPPED", "the cluster was stopped"));
    this.client.feed.end();
  }

  #peer(id: PeerId): SimulatedPeer {
    return findPeer(this.#peers, id).peer;
  }

  /** Runs an action as an event of the world, after those that were requested earlier. */
  #inWorld<Value>(action: (outcome: Outcome<Value>) => void): Promise<Value> {
    this.awaited.onChange();
    return this.awaited.hold<Value>((outcome) => {
      this.#stream("test")(this.#world.queue.now, () => this.#isHalted || action(outcome));
    });
  }

  #run(until: number, isDone: () => boolean): void {
    const world = this.#world;
    try {
      if (this.#isHalted) while (world.queue.step(until) && !isDone());
      else this.#asMachine(() => world.run(until, isDone));
    } catch (violation) {
      this.#onViolation(violation);
    }
  }

  /** Runs code that may call the machine, with the clocks and random numbers that the machine must see. */
  #asMachine<Result>(run: () => Result): Result {
    if (!this.#settings.isCustom) return run();
    seedCommands(this.id);
    try {
      return withClocks(run);
    } finally {
      setCommandSeed(0);
    }
  }

  #send(packet: Packet, at: number): void {
    this.#stream(`${packet.from} ${packet.to}`)(at, () => this.#links.send(packet));
  }

  #stream(name: string): Stream {
    let stream = this.#streams.get(name);
    if (stream === undefined) {
      stream = orderedStream(this.#world.queue, () => this.#draw.between(LATENCY_MS));
      this.#streams.set(name, stream);
    }
    return stream;
  }

  /** Each peer, with those that its messages can reach. */
  #reach(): { readonly peer: PeerId; readonly peers: readonly PeerId[] }[] {
    const ids = this.#settings.peers;
    return ids.map((peer) => ({
      peer,
      peers: ids.filter((to) => to !== peer && !this.#faults.rule(peer, to)?.blocked),
    }));
  }

  /** Reports the peers whose reach has changed, and wakes a sleeping cluster so that it notices. */
  #announceReach(before: readonly { readonly peers: readonly PeerId[] }[]): void {
    for (const [position, reach] of this.#reach().entries()) {
      if (reach.peers.join() !== before[position]?.peers.join()) this.client.publish({ type: "reach", ...reach });
      if (this.#settings.quiesce) this.#world.deliver(position, { kind: "wake" });
    }
  }
}
