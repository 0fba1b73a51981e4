import type { Peer } from "../../../actors/app/peer-handle.ts";
import { Supervisor } from "../../../actors/app/supervisor.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import type { PeerId } from "../../../raft/message.ts";
import { type Address, urlOf } from "../addresses.ts";
import type { Port } from "../transport/port.ts";
import type { Front } from "./front.ts";
import type { Member } from "./member.ts";

/** How long the start waits for the members outside the first majority, in milliseconds. */
const STARTING_MS = 5_000;

/** The addresses of a member. They outlast it, since they are all that its clients know. */
interface Binding {
  /** Its offset from the first port, and its index in the option `advertise`; undefined for temporary ports. */
  readonly position: number | undefined;
  /** The clients' port, and then one for each metrics address. 0 picks a free one. */
  readonly ports: readonly number[];
  /** What the member list reports. Default: the URL of the clients' port. */
  readonly advertised: readonly string[] | undefined;
}

/** A member with its open ports. */
export interface Endpoint {
  readonly front: Front;
  readonly binding: Binding;
  readonly url: string;
  /** What the member list reports. */
  readonly clientURLs: readonly string[];
  /** One for each metrics address. */
  readonly metrics: readonly { readonly port: Port; readonly url: string }[];
}

/** Where the members listen, and what serves their ports. */
export interface EndpointPlan {
  readonly address: Address;
  readonly metricsAddresses: readonly Address[];
  readonly advertise: readonly string[] | undefined;
  readonly createFront: (peer: Peer) => Front;
  readonly createMetricsPort: (member: Member, address: Address) => Port;
}

/**
 * Keeps ports open for exactly the members of the supervisor's committed configuration.
 *
 * The successor of a member has temporary ports until that member is removed, and then takes over its addresses. Any other
 * new member takes the first vacant position. So a replacement leaves the set of addresses as it was.
 */
export class Endpoints {
  readonly #supervisor: Supervisor;
  readonly #plan: EndpointPlan;
  readonly #open = new Map<PeerId, Endpoint>();
  /** By position: the binding of the last member there. */
  readonly #bindings: Binding[] = [];
  /** The latest update. Updates run sequentially, and never reject. */
  #updated = Promise.resolve();
  #isClosed = false;

  constructor(supervisor: Supervisor, plan: EndpointPlan) {
    this.#supervisor = supervisor;
    this.#plan = plan;
  }

  /** The members whose ports are open, in peer order. */
  get all(): Endpoint[] {
    return this.#members().flatMap(({ id }) => this.#open.get(id) ?? []);
  }

  /** @throws RaftError `ERR_UNKNOWN_PEER` */
  of(id: PeerId): Endpoint {
    const endpoint = this.#open.get(this.#supervisor.peer(id).id);
    if (endpoint !== undefined) return endpoint;
    throw new RaftError("ERR_UNKNOWN_PEER", `the port of "${id}" is not open yet: await etcd.settled() first`);
  }

  /** The front of a peer, also while it is being removed. */
  frontOf(id: PeerId): Front | undefined {
    return this.#open.get(id)?.front;
  }

  /** Opens the ports of the first members. @throws Node's error if one cannot be bound. */
  async begin(): Promise<void> {
    // The port of a member that is not up closes its connections, and clients may connect as soon as the start resolves.
    await withTimeout(Supervisor.peersStarted(this.#supervisor), STARTING_MS);
    const { advertise } = this.#plan;
    // Clients know the first ports, and a learner would refuse most of their requests.
    const rank = ({ id }: Peer) => Number(this.#supervisor.configuration.learners.includes(id));
    const members = this.#members().sort((one, other) => rank(one) - rank(other));
    for (const [at, peer] of members.entries()) {
      await this.#listen(peer, { ...this.#configuredBinding(at), advertised: advertise?.slice(at, at + 1) });
    }
  }

  /**
   * Closes the ports of removed members, and opens those of new ones. Failing to open a port only produces a warning.
   */
  update(): Promise<void> {
    this.#updated = this.#updated.then(async () => {
      for (const [id, { binding }] of this.#open) {
        if (!this.#isClosed && this.#member(id) === undefined) await this.#retire(id, binding);
      }
      for (const peer of this.#members()) {
        if (!this.#isClosed && !this.#open.has(peer.id)) await this.#admit(peer, this.#bindingFor(peer.id));
      }
      // A fault also separates new peers from some of the others, and no event reports that.
      for (const { front } of this.all) front.followLinks();
    });
    return this.#updated;
  }

  /** Closes all ports permanently. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#updated;
    const ports = [...this.#open.values()].flatMap(({ front, metrics }) => [front, ...metrics.map(({ port }) => port)]);
    await Promise.all(ports.map((port) => port.close()));
  }

  #members(): Peer[] {
    const { voters, learners } = this.#supervisor.configuration;
    return this.#supervisor.peers.filter(({ id }) => voters.includes(id) || learners.includes(id));
  }

  #member(id: PeerId | undefined): Peer | undefined {
    return this.#members().find((peer) => peer.id === id);
  }

  /** Closes the ports of a removed member, and moves its successor to its addresses. */
  async #retire(id: PeerId, binding: Binding): Promise<void> {
    const successor = binding.position === undefined ? undefined : this.#member(this.#successorOf(id));
    await Promise.all([this.#closePorts(id), successor && this.#closePorts(successor.id)]);
    if (successor !== undefined) await this.#admit(successor, binding);
  }

  async #closePorts(id: PeerId): Promise<void> {
    const { front, metrics = [] } = this.#open.get(id) ?? {};
    await Promise.all([front?.retire(), ...metrics.map(({ port }) => port.close())]);
    this.#open.delete(id);
  }

  #successorOf(id: PeerId): PeerId | undefined {
    return Supervisor.successors(this.#supervisor).get(id);
  }

  #bindingFor(id: PeerId): Binding {
    if ([...this.#open.keys()].some((other) => this.#successorOf(other) === id)) return this.#freeBinding(undefined);
    const taken = new Set(Array.from(this.#open.values(), ({ binding }) => binding.position));
    let position = 0;
    while (taken.has(position)) position++;
    return this.#bindings[position] ?? this.#configuredBinding(position);
  }

  #configuredBinding(position: number): Binding {
    const { address, metricsAddresses, advertise } = this.#plan;
    const ports = [address, ...metricsAddresses].map(({ port }) => (port === 0 ? 0 : port + position));
    const advertised = advertise?.[position];
    return { position, ports, advertised: advertised === undefined ? undefined : [advertised] };
  }

  #freeBinding(position: number | undefined): Binding {
    return { position, ports: [], advertised: undefined };
  }

  /** Opens a member's ports, or free ones if those are taken. */
  async #admit(peer: Peer, binding: Binding): Promise<void> {
    try {
      await this.#listen(peer, binding);
    } catch (error) {
      if (this.#member(peer.id) === undefined) return;
      const outcome = await this.#listen(peer, this.#freeBinding(binding.position)).then(
        ({ url }) => `It is served at ${url} instead.`,
        () => "It has no port until the next membership change.",
      );
      process.emitWarning(`The port of etcd's new member ${peer.id} cannot be opened: ${String(error)}. ${outcome}`);
    }
  }

  async #listen(peer: Peer, wanted: Binding): Promise<Endpoint> {
    const { address, metricsAddresses, createFront, createMetricsPort } = this.#plan;
    const bound: number[] = [];
    const listen = async (port: Port, at: Address) => {
      const beside = [address, ...metricsAddresses].filter((other) => other.port === at.port && at.port !== 0);
      const reserved = beside.filter((other) => other !== at).flatMap(({ hosts }) => hosts);
      const number = await port.listen(at.hosts, wanted.ports[bound.length] ?? 0, reserved);
      bound.push(number);
      return urlOf(at, number);
    };
    const front = createFront(peer);
    const ports = metricsAddresses.map((at) => ({ at, port: createMetricsPort(front.member, at) }));
    try {
      const url = await listen(front.port, address);
      const metrics = [];
      for (const { at, port } of ports) metrics.push({ port, url: await listen(port, at) });
      const status = await peer.status();
      const binding = { ...wanted, ports: bound };
      const endpoint = { front, binding, url, clientURLs: binding.advertised ?? [url], metrics };
      if (binding.position !== undefined) this.#bindings[binding.position] = binding;
      this.#open.set(peer.id, endpoint);
      front.begin(status);
      return endpoint;
    } catch (error) {
      await Promise.all([front.close(), ...ports.map(({ port }) => port.close())]);
      throw error;
    }
  }
}
