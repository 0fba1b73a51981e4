import type { TlsOptions } from "node:tls";
import type { Faults } from "../actors/fault-control.ts";
import type { Peer } from "../actors/peer-handle.ts";
import type { Supervisor } from "../actors/supervisor.ts";
import type { PeerId } from "../raft/message.ts";
import { Passwords } from "./auth/passwords.ts";
import { Tokens } from "./auth/tokens.ts";
import { gateway } from "./gateway/gateway.ts";
import { type LimitOptions, limitsOf } from "./limits.ts";
import { Alarms } from "./member/alarms.ts";
import { AutoCompaction, type KeptHistory } from "./member/auto-compaction.ts";
import { Front } from "./member/front.ts";
import { Lessor } from "./member/lessor.ts";
import { Member } from "./member/member.ts";
import { Purger } from "./member/purger.ts";
import type { Fields } from "./proto/messages.ts";
import { grpcMethods } from "./services/grpc-methods.ts";
import { compactTo } from "./services/kv.ts";
import { servicesOf } from "./services/services.ts";
import { Budget } from "./transport/budget.ts";
import { Port } from "./transport/port.ts";

/** The addresses that only this machine reaches. */
const LOOPBACK = /^(?:localhost|127\..*|::1)$/;

/** Where an etcd listens, and what its clients may ask. */
export interface ServeOptions {
  /** The address to listen on, or several. Default 127.0.0.1, which only this machine reaches. */
  readonly host?: string | readonly string[] | undefined;
  /** The port of the first peer; the others have the next ones. Default 0: each has a free one. */
  readonly port?: number | undefined;
  /**
   * Certificate and key, as `tls.createServer` of Node takes them. With `ca` and `requestCert: true` clients need a certificate too; when
   * etcd's auth is enabled, its common name is the name of the user. Default: no TLS.
   */
  readonly tls?: TlsOptions | undefined;
  /** The URLs that clients are told when they ask for the members, in the order of the peers. Default: `hosts`. */
  readonly advertise?: readonly string[] | undefined;
  /** How much history stays readable. Default: all, until a client or `compact()` compacts it. */
  readonly keepHistory?: KeptHistory | undefined;
  /** What clients may ask. */
  readonly limits?: LimitOptions | undefined;
}

/** A cluster that speaks etcd's v3 API, each peer at a port of its own. */
export class Etcd {
  readonly supervisor: Supervisor;
  readonly #options: ServeOptions;
  readonly #lessor: Lessor;
  readonly #passwords = new Passwords();
  readonly #fronts: readonly Front[];
  readonly #hosts: string[] = [];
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
    this.#lessor = new Lessor(supervisor.session());
    const limits = limitsOf(options.limits);
    const budget = new Budget(limits);
    const tokens = new Tokens();
    const alarms = new Alarms();
    const purger = new Purger();
    const shared = { lessor: this.#lessor, tokens, passwords: this.#passwords, members: () => this.#members() };
    this.#fronts = supervisor.peers.map((peer) => {
      const member = new Member(supervisor, peer, limits, alarms, purger);
      const services = servicesOf(member, shared);
      const methods = grpcMethods(member, tokens, services);
      const port = new Port(methods, gateway(member, tokens, services), limits, options.tls, member.pause, budget);
      return new Front(supervisor, member, port);
    });
  }

  /** The URLs of the ports, in the order of the peers: the option `hosts` or `endpoints` of etcd's clients. */
  get hosts(): readonly string[] {
    return this.#hosts;
  }

  /** The URL of one peer's port. @throws RaftError `ERR_UNKNOWN_PEER` */
  host(id: PeerId): string {
    return this.#hosts[this.#positionOf(id)] ?? "";
  }

  /** Faults between the peers. What clients ask at the port of a peer reaches only those that the peer reaches. */
  get faults(): Faults {
    return this.supervisor.faults;
  }

  /**
   * Ends all connections to a peer's port and each new one, until it is reachable again. The peer itself goes on.
   * @throws RaftError `ERR_UNKNOWN_PEER`
   */
  setReachable(id: PeerId, isReachable: boolean): void {
    this.#fronts[this.#positionOf(id)]?.setReachable(isReachable);
  }

  /** Resolves with the leader, as soon as one is known. */
  leader(): Promise<Peer> {
    return this.supervisor.leader();
  }

  /** Ends a lease at once, as if its time were over. @throws EtcdError when there is none with this id. */
  async expire(lease: bigint | number | string): Promise<void> {
    await this.#lessor.revoke(BigInt(lease));
  }

  /** Compacts the history up to the present, so that nobody can read or watch what was before. */
  async compact(): Promise<void> {
    const { member } = this.#fronts[0] as Front;
    await compactTo(member, await member.revision());
  }

  /** Closes the ports. A cluster that `startEtcd` has started is stopped too. */
  stop(): Promise<void> {
    this.#stopped ??= this.#close();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #listen(): Promise<void> {
    const { port = 0, tls } = this.#options;
    const hosts = [this.#options.host ?? "127.0.0.1"].flat();
    const [host = ""] = hosts;
    const open = hosts.filter((one) => !LOOPBACK.test(one));
    if (tls === undefined && open.length > 0) {
      const message = `Other machines may reach etcd at ${open.join(" and ")}, and there is no TLS: set the option tls.`;
      process.emitWarning(message);
    }
    for (const [at, front] of this.#fronts.entries()) {
      const number = await front.port.listen(hosts, port === 0 ? 0 : port + at);
      this.#hosts.push(
        `${tls === undefined ? "http" : "https"}://${host.includes(":") ? `[${host}]` : host}:${number}`,
      );
    }
    this.#follow();
    const { keepHistory } = this.#options;
    const [front] = this.#fronts;
    if (keepHistory !== undefined && front !== undefined) {
      this.#autoCompaction = new AutoCompaction(front.member, keepHistory);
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
      // The members speak to each other in memory. But clients expect a URL.
      peerURLs: this.#hosts.slice(at, at + 1),
    }));
  }

  async #follow(): Promise<void> {
    // Before the states are read, so that no change is missed.
    const events = this.supervisor.events({ signal: this.#end.signal });
    for (const front of this.#fronts) front.begin(await front.member.peer.status());
    for await (const event of events) {
      this.#fronts.find(({ member }) => member.peer.id === event.peer)?.take(event);
      if (event.type !== "leader") continue;
      for (const { member } of this.#fronts) member.term = event.term;
      this.#lessor.startAnew();
    }
  }

  async #close(): Promise<void> {
    this.#end.abort();
    this.#lessor.close();
    this.#autoCompaction?.close();
    await Promise.all(this.#fronts.map(({ port }) => port.close()));
    await this.#passwords.close();
    await this.#stopCluster();
  }
}
