import type { PeerAction } from "../../actors/peer-handle.ts";
import type { PeerState, PeerStatus } from "../../actors/shared/status-table.ts";
import type { Network } from "../../actors/transport/network.ts";
import type { Outcome } from "../../base/deferred.ts";
import { RaftError } from "../../base/errors.ts";
import type { Port } from "../../client/channel.ts";
import type { Client } from "../../client/client.ts";
import type { ChannelReply } from "../../client/protocol.ts";
import type { ClusterEvent } from "../../monitoring/cluster-event.ts";
import { majority } from "../../raft/quorum.ts";
import { RestartPolicy } from "../../threads/restarter.ts";
import { Draw } from "../simulator/draw.ts";
import type { Process } from "../simulator/process.ts";
import { orderedStream, type Stream } from "../simulator/sim-app.ts";
import type { SimPeer } from "../simulator/sim-peer.ts";
import type { World } from "../simulator/world.ts";
import type { ClusterSettings } from "./settings.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** The shortest and the longest delay of a message on a link without faults. */
export const LATENCY_MS = [0.02, 0.2] as const;

interface Environment {
  readonly settings: ClusterSettings;
  readonly world: World;
  readonly time: VirtualTime;
  readonly network: Network;
  readonly client: Client;
}

/**
 * Supervises one peer of the world, as `PeerLifecycle` does a thread. Its actions run within events of the world. What it
 * tells the client arrives in order, between slices.
 */
export class SimulatedPeer {
  readonly #peer: SimPeer;
  readonly #environment: Environment;
  readonly #toClient: Stream;
  readonly #fromClient: Stream;
  /** The latest process, which may be dead. */
  #last: Process | undefined;
  #policy: RestartPolicy | undefined;
  #cancelRestart = () => {};
  #isGivenUp = false;
  /** The calls of `snapshot` that the current process has not answered. */
  readonly #snapshots = new Set<Outcome<number>>();

  constructor(peer: SimPeer, environment: Environment) {
    this.#peer = peer;
    this.#environment = environment;
    const draw = new Draw(environment.settings.seed, "channel", peer.id);
    this.#toClient = orderedStream(environment.world.queue, () => draw.between(LATENCY_MS));
    this.#fromClient = orderedStream(environment.world.queue, () => draw.between(LATENCY_MS));
  }

  get status(): PeerStatus {
    const { id, isUp } = this.#peer;
    const raft = this.#last?.raft;
    return {
      id,
      state: this.#state,
      isLearner: false,
      role: (isUp && raft?.role) || "follower",
      currentTerm: raft?.currentTerm ?? 0,
      votedFor: raft?.votedFor,
      leader: isUp ? raft?.leader : undefined,
      commitIndex: raft?.commitIndex ?? 0,
      lastApplied: this.#last?.lastApplied ?? 0,
      firstIndex: raft?.log.firstIndex ?? 0,
      lastIndex: raft?.log.lastIndex ?? 0,
      snapshotIndex: raft?.snapshot?.index ?? 0,
      logBytes: raft?.log.bytes ?? 0,
      incarnation: this.#last?.incarnation ?? 0,
    };
  }

  get #state(): PeerState {
    if (this.#peer.isUp) return this.#peer.isPaused ? "paused" : "up";
    return this.#isGivenUp ? "given-up" : "down";
  }

  /** Performs an action of `Peer`. It settles once the client knows of its effects. */
  control(action: PeerAction, outcome: Outcome<void>): void {
    const peer = this.#peer;
    const done = () => this.#tell(() => outcome.resolve());
    switch (action) {
      case "stopPeer":
        this.#stop(done);
        return;
      case "crash":
        this.#crash();
        break;
      case "startPeer": {
        const { restart } = this.#environment.settings;
        if (!peer.isUp && restart !== false) this.#policy = new RestartPolicy(peer.id, restart);
        this.#start();
        break;
      }
      case "pause":
        if (!peer.isUp) {
          this.#tell(() => outcome.reject(this.#down("is not up")));
          return;
        }
        peer.isPaused = true;
        this.#publish({ type: "paused", peer: peer.id });
        break;
      case "resume":
        if (!peer.isPaused) break;
        peer.process?.driver.resumed();
        peer.resume();
        this.#publish({ type: "resumed", peer: peer.id });
        break;
      default:
        action satisfies never;
    }
    done();
  }

  /** See `Peer.snapshot`. */
  snapshot(outcome: Outcome<number>): void {
    if (!this.#peer.isUp) {
      this.#tell(() => outcome.reject(this.#down("is not up")));
      return;
    }
    const pending: Outcome<number> = {
      resolve: (index) => this.#snapshots.delete(pending) && this.#tell(() => outcome.resolve(index)),
      reject: (error) => this.#snapshots.delete(pending) && this.#tell(() => outcome.reject(error)),
    };
    this.#snapshots.add(pending);
    this.#order(({ driver }) => driver.requestSnapshot(pending));
  }

  onSnapshot({ index, bytes }: { readonly index: number; readonly bytes: number }, installed: boolean): void {
    this.#publish({ type: "snapshot", peer: this.#peer.id, index, bytes, installed });
  }

  onSnapshotFailed(error: RaftError): void {
    this.#publish({ type: "snapshot-failed", peer: this.#peer.id, error });
  }

  /** Ends the peer permanently, without telling anyone. */
  close(): void {
    this.#cancelRestart();
    this.#peer.giveUp();
  }

  #start(): void {
    const peer = this.#peer;
    if (peer.isUp || peer.isGivenUp) return;
    this.#cancelRestart();
    this.#isGivenUp = false;
    peer.start();
    // Without faults of the disk, a start either succeeds or throws a violation.
    const { process, id } = peer;
    if (process === undefined) return;
    const { network, client } = this.#environment;
    this.#last = process;
    network.up(id, process.incarnation);
    this.#connect(process, (port) => client.proposer.addChannel(id, port));
    this.#publish({ type: "up", peer: id, incarnation: process.incarnation });
  }

  #crash(): void {
    const { process, id } = this.#peer;
    if (process === undefined) return;
    const { time, world } = this.#environment;
    this.#kill(process);
    this.#publish({ type: "crash", peer: id, incarnation: process.incarnation, requested: true, error: undefined });
    const decision = this.#policy?.onExit(time.now);
    if (decision?.action === "give-up") {
      this.#isGivenUp = true;
      this.#publish({ type: "given-up", peer: id, error: decision.error });
    } else if (decision !== undefined) {
      this.#publish({ type: "restart", peer: id, delayMs: decision.delayMs });
      this.#cancelRestart = time.background.after(decision.delayMs, () => {
        world.queue.add(world.queue.now, () => this.#start());
      });
    }
  }

  /** A leader hands over first, if the others are a majority without it. */
  #stop(done: () => void): void {
    const { world, settings } = this.#environment;
    const { queue } = world;
    const peer = this.#peer;
    const { process } = peer;
    const others = world.peers.filter((other) => other !== peer && other.isUp && !other.isPaused);
    const handsOver = world.leader === peer && !peer.isPaused && others.length >= majority(world.peers.length);
    if (handsOver) this.#order(({ driver }) => driver.transferLeadership(undefined));
    const deadline = queue.now + (handsOver ? 2 * settings.electionMs[1] : 0);
    const poll = () => {
      const successor = process?.raft.leader === peer.id ? undefined : process?.raft.leader;
      const hasDrained = process?.lastApplied === process?.raft.log.lastIndex;
      if (queue.now < deadline && !(successor !== undefined && hasDrained)) return queue.add(queue.now + 1, poll);
      if (handsOver && successor !== undefined) this.#publish({ type: "transfer", peer: peer.id, to: successor });
      this.#cancelRestart();
      if (peer.process !== undefined) {
        this.#kill(peer.process);
        this.#publish({ type: "down", peer: peer.id });
      }
      done();
    };
    poll();
  }

  #kill({ id, incarnation }: Process): void {
    this.#peer.kill();
    this.#peer.isPaused = false;
    this.#environment.network.down(id, incarnation);
    for (const { reject } of this.#snapshots) reject(this.#down("exited before its snapshot was complete"));
  }

  /** Opens the client's channel to a process. `add` gets the client's end before any reply arrives. */
  #connect(process: Process, add: (port: Port) => void): void {
    const { world } = this.#environment;
    let onReply: ((reply: ChannelReply) => void) | undefined;
    const client = world.attach(process, (replies, at) => {
      // The applied commands belong to the machine, which may change them.
      const copies = replies.map((reply) => (reply.kind === "applied" ? structuredClone(reply) : reply));
      this.#tell(() => {
        for (const reply of copies) onReply?.(reply);
      }, at);
    });
    const port: Port = {
      listen: (listener) => {
        onReply = listener;
      },
      send: (request) => this.#fromClient(world.queue.now, () => world.deliverRequest(client, process, request)),
      drain: () => {},
      close: () => {
        onReply = undefined;
      },
    };
    this.#tell(() => add(port));
  }

  /** Calls `order` in the next loop iteration of the running process. */
  #order(order: (process: Process) => void): void {
    const { process } = this.#peer;
    if (process === undefined) return;
    process.takeOrder(() => order(process));
    this.#peer.notify(process);
  }

  #down(what: string): RaftError {
    return new RaftError("ERR_PEER_DOWN", `${this.#peer.id} ${what}`);
  }

  #publish(event: ClusterEvent): void {
    const { client } = this.#environment;
    this.#tell(() => client.isStopped || client.publish(event));
  }

  #tell(task: () => void, at = this.#environment.world.queue.now): void {
    this.#toClient(at, () => this.#environment.time.emit(task));
  }
}
