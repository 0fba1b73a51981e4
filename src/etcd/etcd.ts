import type { Faults } from "../actors/fault-control.ts";
import type { Peer } from "../actors/peer-handle.ts";
import type { Supervisor } from "../actors/supervisor.ts";
import type { PeerId } from "../raft/message.ts";
import { type Address, isLoopback, metricsAddresses, urlOf } from "./addresses.ts";
import { Passwords } from "./auth/passwords.ts";
import { Tokens } from "./auth/tokens.ts";
import { gateway, metricsGateway } from "./gateway/gateway.ts";
import { limitsOf } from "./limits.ts";
import { Alarms } from "./member/alarms.ts";
import { AutoCompaction } from "./member/auto-compaction.ts";
import { Front } from "./member/front.ts";
import { Lessor } from "./member/lessor.ts";
import { Member } from "./member/member.ts";
import { Purger } from "./member/purger.ts";
import type { ServeOptions } from "./options.ts";
import type { Fields } from "./proto/messages.ts";
import { grpcMethods } from "./services/grpc-methods.ts";
import { compactTo } from "./services/kv.ts";
import { servicesOf } from "./services/services.ts";
import { Budget } from "./transport/budget.ts";
import { Pause } from "./transport/pause.ts";
import { Port } from "./transport/port.ts";

/** A cluster that serves etcd's v3 API, with one port per peer. */
export class Etcd {
  readonly supervisor: Supervisor;
  readonly #options: ServeOptions;
  readonly #lessor: Lessor;
  readonly #passwords = new Passwords();
  readonly #fronts: readonly Front[];
  readonly #hosts: string[] = [];
  readonly #address: Address;
  readonly #budget: Budget;
  readonly #metricsPorts: Port[] = [];
  readonly #metricsUrls: string[] = [];
  #autoCompaction: AutoCompaction | undefined;
  readonly #stopCluster: () => Promise<void>;
  readonly #end = new AbortController();
  #stopped: Promise<void> | undefined;

  /** @internal */
  static async serve(supervisor: Supervisor, options: ServeOptions, stop: () => Promise<void>): Promise<Etcd> {
    const etcd = new Etcd(supervisor, options, stop);
    try {
      await etcd.#listen();
      return etcd;
    } catch (error) {
      await etcd.stop();
      throw error;
    }
  }

  private constructor(supervisor: Supervisor, options: ServeOptions, stop: () => Promise<void>) {
    this.supervisor = supervisor;
    this.#options = options;
    this.#stopCluster = stop;
    const { host = "127.0.0.1", port = 0, tls } = options;
    this.#address = { hosts: [host].flat(), port, isTls: tls !== undefined };
    const limits = limitsOf(options.limits);
    this.#lessor = new Lessor(supervisor.session());
    this.#budget = new Budget(limits);
    const tokens = new Tokens();
    const alarms = new Alarms();
    const purger = new Purger();
    const shared = { lessor: this.#lessor, tokens, passwords: this.#passwords, members: () => this.#members() };
    this.#fronts = supervisor.peers.map((peer) => {
      const member = new Member(supervisor, peer, limits, alarms, purger);
      const services = servicesOf(member, shared);
      const methods = grpcMethods(member, tokens, services);
      const json = gateway(member, tokens, services, { ...options, ...this.#address });
      return new Front(supervisor, member, new Port(methods, json, limits, tls, member.pause, this.#budget));
    });
  }

  /** The peers' URLs, in peer order. Pass them as the `hosts` or `endpoints` option of an etcd client. */
  get hosts(): readonly string[] {
    return this.#hosts;
  }

  /** The URLs of the `metricsUrls` option with their actual ports: one per peer for each configured URL. */
  get metricsUrls(): readonly string[] {
    return this.#metricsUrls;
  }

  /** The URL of one peer's port. @throws RaftError `ERR_UNKNOWN_PEER` */
  host(id: PeerId): string {
    return this.#hosts[this.#positionOf(id)] ?? "";
  }

  /** Injects faults between the peers. A request to a peer's port can reach only the peers that this peer can reach. */
  get faults(): Faults {
    return this.supervisor.faults;
  }

  /**
   * Makes a peer's port unreachable, closing existing and new connections, or reachable again. The peer keeps running.
   * @throws RaftError `ERR_UNKNOWN_PEER`
   */
  setReachable(id: PeerId, isReachable: boolean): void {
    this.#fronts[this.#positionOf(id)]?.setReachable(isReachable);
  }

  /** Resolves with the leader, as soon as one is known. */
  leader(): Promise<Peer> {
    return this.supervisor.leader();
  }

  /** Expires a lease immediately. @throws EtcdError if there is no lease with this id. */
  async expire(lease: bigint | number | string): Promise<void> {
    await this.#lessor.revoke(BigInt(lease));
  }

  /** Compacts the history up to the current revision, so that earlier revisions can no longer be read or watched. */
  async compact(): Promise<void> {
    const { member } = this.#fronts[0] as Front;
    await compactTo(member, await member.revision());
  }

  /** Closes the ports. A cluster started by `startEtcd` is stopped too. */
  stop(): Promise<void> {
    this.#stopped ??= this.#close();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #listen(): Promise<void> {
    const { tls, metricsUrls = [] } = this.#options;
    const open = this.#address.hosts.filter((host) => !isLoopback(host));
    if (tls === undefined && open.length > 0) {
      const message = `Other machines may reach etcd at ${open.join(" and ")}, and there is no TLS: set the tls option.`;
      process.emitWarning(message);
    }
    for (const [at, { port }] of this.#fronts.entries()) this.#hosts.push(await listen(port, this.#address, at));
    for (const address of metricsAddresses(metricsUrls, tls !== undefined)) await this.#listenForMetrics(address);
    this.#follow();
    const { keepHistory } = this.#options;
    const [front] = this.#fronts;
    if (keepHistory !== undefined && front !== undefined) {
      this.#autoCompaction = new AutoCompaction(front.member, keepHistory);
    }
  }

  /** These ports stay open while a peer is down or paused, so that its health checks can report that. */
  async #listenForMetrics(address: Address): Promise<void> {
    const tls = address.isTls ? this.#options.tls : undefined;
    const never = new Pause();
    for (const [at, { member }] of this.#fronts.entries()) {
      const pages = metricsGateway(member, { ...this.#options, ...address }, never);
      const port = new Port(new Map(), pages, member.limits, tls, never, this.#budget);
      this.#metricsPorts.push(port);
      this.#metricsUrls.push(await listen(port, address, at));
    }
  }

  #positionOf(id: PeerId): number {
    return this.supervisor.peers.indexOf(this.supervisor.peer(id));
  }

  #members(): Fields<"Member">[] {
    return this.#fronts.map(({ member: { ID, peer } }, at) => ({
      ID,
      name: peer.id,
      clientURLs: (this.#options.advertise ?? this.#hosts).slice(at, at + 1),
      // The members communicate in memory, but clients expect a URL.
      peerURLs: this.#hosts.slice(at, at + 1),
    }));
  }

  async #follow(): Promise<void> {
    // Subscribe before reading the states, so that no change is missed.
    const events = this.supervisor.events({ signal: this.#end.signal });
    for (const front of this.#fronts) front.begin(await front.member.peer.status());
    for await (const event of events) {
      this.#fronts.find(({ member }) => member.peer.id === event.peer)?.take(event);
      if (event.type !== "leader") continue;
      for (const { member } of this.#fronts) member.term = event.term;
      this.#lessor.onNewLeader();
    }
  }

  async #close(): Promise<void> {
    this.#end.abort();
    this.#lessor.close();
    this.#autoCompaction?.close();
    const ports = [...this.#fronts.map(({ port }) => port), ...this.#metricsPorts];
    await Promise.all(ports.map((port) => port.close()));
    await this.#passwords.close();
    await this.#stopCluster();
  }
}

/** Opens the port of the peer at `position`. @returns its URL. */
async function listen(port: Port, address: Address, position: number): Promise<string> {
  return urlOf(address, await port.listen(address.hosts, address.port === 0 ? 0 : address.port + position));
}
