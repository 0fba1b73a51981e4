import { EtcdError, refusal } from "../../src/etcd/errors.ts";
import type { EtcdCommand, EtcdQuery } from "../../src/etcd/machine.ts";
import type { Fields, Message, MethodName, RequestOf, ResponseOf } from "../../src/etcd/proto/messages.ts";
import { encode } from "../../src/etcd/proto/protobuf.ts";
import type { Etcd, Watcher } from "../../src/hosts/etcd.ts";
import type { Random } from "../../src/raft/random.ts";
import { Peer } from "../etcd/peer.ts";
import type { VirtualTime } from "./virtual-time.ts";

const MEMBERS = 3;
const QUERIES: readonly string[] = ["Range"] satisfies EtcdQuery[0][];
/** After this long a client gives a request up, though it may still be carried out. */
const TIMEOUT_MS = 5_000;

/** etcd's default. */
const MAX_REQUEST_BYTES = 1.5 * 2 ** 20;

/** What goes wrong between hosts and members: the probability of each for one request. */
export interface Troubles {
  readonly loseRequest: number;
  readonly loseReply: number;
  /** A request that arrives after its sender has given it up, within half a minute. */
  readonly late: number;
  readonly breakWatch: number;
  /** A member that stands still for up to ten seconds. */
  readonly pause: number;
}

const NONE: Troubles = { loseRequest: 0, loseReply: 0, late: 0, breakWatch: 0, pause: 0 };

/** A cluster of etcd: one history, and members that tell of it late. Its keys and transactions are those of `src/etcd`. */
export class ModelEtcd {
  troubles: Troubles = NONE;
  /** How much etcd says that it has on disk. */
  bytes = 0;
  #peer = new Peer();
  readonly #time: VirtualTime;
  readonly #random: Random;
  readonly #watches = new Set<ModelWatch>();
  readonly #leases = new Map<bigint, { readonly ttlMs: number; expiresAt: number }>();
  /** Until when each member stands still. */
  readonly #pausedUntil = Array.from({ length: MEMBERS }, () => 0);
  #nextLease = 1n;
  #done: [name: EtcdCommand[0], request: Fields<never>][] = [];

  constructor(time: VirtualTime, random: Random) {
    this.#time = time;
    this.#random = random;
  }

  /** What a host uses. `cutOff` keeps it from all members. */
  client(): Etcd & { cutOff(isCutOff: boolean): void } {
    let member = Math.floor(this.#random() * MEMBERS);
    let isCutOff = false;
    const unreachable = () => new EtcdError("UNAVAILABLE", "connect ECONNREFUSED");
    return {
      cutOff: (isNow) => {
        isCutOff = isNow;
      },
      call: async (method, request) => {
        if (isCutOff) throw unreachable();
        return this.#call(member, method, request);
      },
      watch: (request, watcher) => {
        if (isCutOff) {
          this.#time.after(1, () => watcher.onEnd(unreachable()));
          return () => {};
        }
        const watch = new ModelWatch(member, request, watcher);
        this.#watches.add(watch);
        this.#later(member, () => {
          this.#tell(watch, { created: true });
          this.#bring(watch);
        });
        return () => this.#watches.delete(watch);
      },
      defragment: async () => {},
      moveOn: () => {
        member = (member + 1) % MEMBERS;
      },
    };
  }

  /** Breaks all watches. */
  breakWatches(): void {
    for (const watch of [...this.#watches]) this.#end(watch);
  }

  /** How many requests have changed something. */
  get changes(): number {
    return this.#done.length;
  }

  /** A look at the keys from outside. */
  read(request: Fields<"RangeRequest">): Message<"RangeResponse"> {
    return this.#peer.query("Range", request);
  }

  /** A change from outside. */
  change<Name extends EtcdCommand[0]>(name: Name, request: Fields<RequestOf<Name>>): void {
    this.#apply(name, request);
  }

  /** All members are restored from a backup that has the first changes. Their connections break. */
  restore(changes: number): void {
    const kept = this.#done.slice(0, changes);
    this.#peer = new Peer();
    this.#done = [];
    for (const [name, request] of kept) this.#apply(name, request);
    this.breakWatches();
  }

  #delay(): number {
    return 0.2 + this.#random() ** 4 * 20;
  }

  /** Does something at a member: after a while, and not while it stands still. */
  #later(member: number, act: () => void): void {
    const { now } = this.#time;
    if (this.#random() < this.troubles.pause) this.#pausedUntil[member] = now + this.#random() * 10_000;
    const wait = Math.max(0, (this.#pausedUntil[member] ?? 0) - now);
    this.#time.after(wait + this.#delay(), act);
  }

  #call<Name extends MethodName>(
    member: number,
    name: Name,
    request: Fields<RequestOf<Name>>,
  ): Promise<Message<ResponseOf<Name>>> {
    const { loseRequest, loseReply, late } = this.troubles;
    return new Promise((resolve, reject) => {
      const fail = () => reject(new EtcdError("UNAVAILABLE", "etcdserver: request timed out"));
      this.#time.after(TIMEOUT_MS, fail);
      if (this.#random() < loseRequest) return;
      if (this.#random() < late) {
        this.#time.after(this.#random() * 30_000, () => {
          try {
            this.#carryOut(name, request);
          } catch {
            // Nobody waits for the refusal.
          }
        });
        return;
      }
      this.#later(member, () => {
        let settle: () => void;
        try {
          const response = this.#carryOut(name, request);
          settle = () => resolve(response);
        } catch (error) {
          settle = () => reject(error);
        }
        if (this.#random() >= loseReply) this.#time.after(this.#delay(), settle);
      });
    });
  }

  #carryOut<Name extends MethodName>(name: Name, request: Fields<RequestOf<Name>>): Message<ResponseOf<Name>> {
    this.#expire();
    const respond = (response: object) =>
      ({ header: { revision: this.revision }, ...response }) as unknown as Message<ResponseOf<Name>>;
    if (name === "LeaseKeepAlive") {
      const { ID = 0n } = request as Fields<"LeaseKeepAliveRequest">;
      const lease = this.#leases.get(ID);
      if (lease !== undefined) lease.expiresAt = this.#time.now + lease.ttlMs;
      return respond({ ID, TTL: lease === undefined ? 0 : lease.ttlMs / 1_000 });
    }
    if (name === "Status") return respond({ dbSize: this.bytes, dbSizeInUse: this.bytes });
    if (QUERIES.includes(name)) {
      const query = name as "Range";
      return respond({ ...this.#peer.query(query, request as Fields<"RangeRequest">), header: this.#header });
    }
    if (name === "Txn" && encode("TxnRequest", request).length > MAX_REQUEST_BYTES) throw refusal("requestTooLarge");
    if (name !== "LeaseGrant") return respond({ ...this.#apply(name as "Txn", request), header: this.#header });
    const { TTL = 0 } = request as Fields<"LeaseGrantRequest">;
    const ID = this.#nextLease++;
    this.#apply("LeaseGrant", { ID, TTL });
    this.#leases.set(ID, { ttlMs: TTL * 1_000, expiresAt: this.#time.now + TTL * 1_000 });
    return respond({ ID, TTL });
  }

  /** The latest revision. */
  get revision(): number {
    return this.#peer.query("Range", { key: "none" }).revision;
  }

  get #header() {
    return { revision: this.revision };
  }

  #apply<Name extends EtcdCommand[0]>(name: Name, request: Fields<RequestOf<Name>>) {
    const before = this.revision;
    const response = this.#peer.apply(name, request);
    this.#done.push([name, request]);
    if (response.revision > before) for (const watch of this.#watches) this.#bring(watch);
    return response;
  }

  #expire(): void {
    for (const [ID, { expiresAt }] of this.#leases) {
      if (expiresAt > this.#time.now) continue;
      this.#leases.delete(ID);
      try {
        this.#apply("LeaseRevoke", { ID });
      } catch {
        // It was revoked already.
      }
    }
  }

  /** Brings a watch what it has not told yet, after a while. */
  #bring(watch: ModelWatch): void {
    if (watch.isUnderWay) return;
    watch.isUnderWay = true;
    this.#later(watch.member, () => {
      watch.isUnderWay = false;
      if (!this.#watches.has(watch)) return;
      if (this.#random() < this.troubles.breakWatch) {
        this.#end(watch);
        return;
      }
      const { revision, events, compact_revision } = this.#peer.query("Changes", {
        ...watch.request,
        start_revision: watch.next,
      });
      if (compact_revision > 0) {
        this.#tell(watch, { canceled: true, compact_revision });
        this.#watches.delete(watch);
        return;
      }
      watch.next = Math.max(watch.next, revision + 1);
      const wanted = events.filter(({ type }) => type === "PUT");
      if (wanted.length > 0) this.#tell(watch, { events: wanted });
      if (this.revision > revision) this.#bring(watch);
    });
  }

  #tell(watch: ModelWatch, response: Partial<Message<"WatchResponse">>): void {
    if (!this.#watches.has(watch)) return;
    watch.watcher.onResponse({
      header: undefined,
      watch_id: 0,
      created: false,
      canceled: false,
      compact_revision: 0,
      cancel_reason: "",
      fragment: false,
      events: [],
      ...response,
    });
  }

  #end(watch: ModelWatch): void {
    if (this.#watches.delete(watch)) watch.watcher.onEnd(new EtcdError("UNAVAILABLE", "etcdserver: no leader"));
  }
}

class ModelWatch {
  readonly member: number;
  readonly request: Fields<"WatchCreateRequest">;
  readonly watcher: Watcher;
  /** The first revision that it has not told. */
  next: number;
  /** Whether the member is about to tell it more. */
  isUnderWay = false;

  constructor(member: number, request: Fields<"WatchCreateRequest">, watcher: Watcher) {
    this.member = member;
    this.request = request;
    this.watcher = watcher;
    this.next = request.start_revision ?? 0;
  }
}
