import type { Random } from "../../../src/base/random.ts";
import { EtcdError, refusal } from "../../../src/services/etcd/errors.ts";
import type { EtcdCommand, EtcdQuery } from "../../../src/services/etcd/machine.ts";
import type { Fields, Message, MethodName, RequestOf, ResponseOf } from "../../../src/services/etcd/proto/messages.ts";
import { encode } from "../../../src/services/etcd/proto/protobuf.ts";
import { type Etcd, isRefusal, type Watcher } from "../../../src/services/hosts/connection/etcd.ts";
import { Failover, type MemberLinks } from "../../../src/services/hosts/connection/failover.ts";
import { Peer } from "../etcd/peer.ts";
import type { VirtualTime } from "./virtual-time.ts";

const MEMBERS = 3;
const QUERIES: readonly string[] = ["Range"] satisfies EtcdQuery[0][];
/** After this long a client abandons a request, though it may still be applied. */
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
  /** An error with the status code of a refusal that is none: etcd is overloaded, or the connection ends while it goes on. */
  readonly exhausted: number;
  /** A watch that is refused, as with a token that has expired. */
  readonly refuseWatch: number;
  /** An event that a watch leaves out without saying so. As often, it leaves out a whole response. */
  readonly skipEvent: number;
}

export const NONE: Troubles = {
  loseRequest: 0,
  loseReply: 0,
  late: 0,
  breakWatch: 0,
  pause: 0,
  exhausted: 0,
  refuseWatch: 0,
  skipEvent: 0,
};

/** A cluster of etcd: one history, and members that report it late. Its keys and transactions are those of `src/services/etcd`. */
export class ModelEtcd {
  troubles: Troubles = NONE;
  /** What other users have in etcd. */
  bytes = 0;
  quotaBytes = Number.POSITIVE_INFINITY;
  /** The methods that need a role that the hosts do not have. */
  forbidden: readonly MethodName[] = [];
  /** The members that accept connections and requests, and never answer. */
  silent: readonly number[] = [];
  /** The method whose next request is lost. Undefined again afterwards. */
  losesNext: MethodName | undefined;
  /** The member that has got the last transaction. */
  lastWrittenAt = 0;
  /** The speed of the link to the hosts. */
  bytesPerMs = Number.POSITIVE_INFINITY;
  /** How many watches were begun, and how often the alarm NOSPACE was raised. */
  readonly counts = { watches: 0, alarms: 0 };
  #isAlarmed = false;
  /** The size of the file, which only a defragmentation shrinks. The quota applies to it. */
  #fileBytes = 0;
  #peer = new Peer();
  readonly #time: VirtualTime;
  readonly #random: Random;
  readonly #watches = new Set<ModelWatch>();
  readonly #leases = new Map<bigint, { readonly ttlMs: number; expiresAt: number }>();
  /** Until when each member stands still. */
  readonly #pausedUntil = Array.from({ length: MEMBERS }, () => 0);
  #nextLease = 1n;
  /** No request outlasts a restore, which ends all members. */
  #restores = 0;
  #done: [name: EtcdCommand[0], request: Fields<never>][] = [];

  constructor(time: VirtualTime, random: Random) {
    this.#time = time;
    this.#random = random;
  }

  /** What a host uses. `cutOff` keeps it from all members. @param skips whether its watches leave out a key's event. */
  client(skips = (_key: string) => false): Etcd & { cutOff(isCutOff: boolean): void } {
    let isCutOff = false;
    const unreachable = () => new EtcdError("UNAVAILABLE", "connect ECONNREFUSED");
    const call: MemberLinks["call"] = async (member, method, request, timeoutMs) => {
      if (isCutOff) throw unreachable();
      if (method === "Txn") this.lastWrittenAt = member;
      return this.#call(member, method, request, timeoutMs);
    };
    const links: MemberLinks = {
      count: MEMBERS,
      call,
      watch: (member, request, watcher) => {
        this.counts.watches++;
        if (isCutOff || this.#random() < this.troubles.refuseWatch) {
          this.#time.after(1, () => watcher.onEnd(unreachable()));
          return () => {};
        }
        const watch = new ModelWatch(member, request, {
          ...watcher,
          onResponse: (response) => {
            const events = response.events.filter(({ kv }) => !skips(kv?.key ?? "") && !this.#isSkipped());
            // Without events, it looks like a progress notification.
            watcher.onResponse({ ...response, events: this.#isSkipped() ? [] : events });
          },
        });
        this.#watches.add(watch);
        this.#later(member, () => {
          this.#tell(watch, { created: true });
          this.#bring(watch);
        });
        return () => this.#watches.delete(watch);
      },
      probe: async (member, timeoutMs) => {
        await call(member, "Range", { key: "none" }, timeoutMs).catch(
          (error) => isRefusal(error) || Promise.reject(error),
        );
      },
      defragment: async (member) => void (await call(member, "Defragment", {}, TIMEOUT_MS)),
    };
    const cutOff = (isNow: boolean) => {
      isCutOff = isNow;
    };
    return Object.assign(new Failover(links, this.#time.clock(), this.#random()), { cutOff });
  }

  /** Compacts the history again and again, as `--auto-compaction-retention` does. */
  compactEvery(ms: number): void {
    const { revision } = this;
    this.#time.after(ms, () => {
      if (revision > this.#compacted && revision <= this.revision) this.#apply("Compact", { revision });
      this.compactEvery(ms);
    });
  }

  /** An operator defragments etcd and clears its alarm. */
  disarm(): void {
    this.#execute("Defragment", {});
    this.#execute("Alarm", { action: "DEACTIVATE" });
  }

  /** The members that have watches. */
  get watched(): number[] {
    return Array.from(this.#watches, ({ member }) => member);
  }

  /** Breaks all watches. */
  breakWatches(): void {
    for (const watch of [...this.#watches]) this.#end(watch);
  }

  /** How many requests have changed something. */
  get changes(): number {
    return this.#done.length;
  }

  /** Reads the keys from outside. */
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
    this.#leases.clear();
    for (const { ID } of this.#peer.query("LeaseLeases", {}).leases) {
      const ttlMs = this.#peer.query("LeaseTimeToLive", { ID }).grantedTTL * 1_000;
      this.#leases.set(ID, { ttlMs, expiresAt: this.#time.now + ttlMs });
    }
    this.#restores++;
    this.breakWatches();
  }

  #isSkipped(): boolean {
    return this.troubles.skipEvent > 0 && this.#random() < this.troubles.skipEvent;
  }

  #delay(): number {
    return 0.2 + this.#random() ** 4 * 20;
  }

  /** Does something at a member: after a while, and not while it stands still. */
  #later(member: number, act: () => void): void {
    const { now } = this.#time;
    if (this.silent.includes(member)) return void this.#time.after(1_000, () => this.#later(member, act));
    if (this.#random() < this.troubles.pause) this.#pausedUntil[member] = now + this.#random() * 10_000;
    const wait = Math.max(0, (this.#pausedUntil[member] ?? 0) - now);
    this.#time.after(wait + this.#delay(), act);
  }

  #call<Name extends MethodName>(
    member: number,
    name: Name,
    request: Fields<RequestOf<Name>>,
    timeoutMs: number,
  ): Promise<Message<ResponseOf<Name>>> {
    const { loseRequest, loseReply, late, exhausted } = this.troubles;
    const restores = this.#restores;
    return new Promise((resolve, reject) => {
      const fail = () => reject(new EtcdError("DEADLINE_EXCEEDED", "Deadline exceeded"));
      this.#time.after(timeoutMs, fail);
      if (name === this.losesNext) {
        this.losesNext = undefined;
        return;
      }
      if (this.#random() < loseRequest) return;
      if (this.#random() < exhausted) return reject(refusal("tooManyRequests"));
      if (this.#random() < exhausted) reject(new EtcdError("RESOURCE_EXHAUSTED", "Bandwidth exhausted"));
      if (this.#random() < late) {
        this.#time.after(this.#random() * 30_000, () => {
          try {
            if (restores === this.#restores) this.#execute(name, request);
          } catch {
            // Nobody waits for the refusal.
          }
        });
        return;
      }
      this.#later(member, () => {
        if (restores !== this.#restores) return;
        let settle: () => void;
        let bytes = 0;
        try {
          const response = this.#execute(name, request);
          if (name === "Range")
            for (const { value } of (response as Message<"RangeResponse">).kvs) bytes += value.length;
          settle = () => resolve(response);
        } catch (error) {
          settle = () => reject(error);
        }
        if (this.#random() >= loseReply) this.#time.after(this.#delay() + bytes / this.bytesPerMs, settle);
      });
    });
  }

  #execute<Name extends MethodName>(name: Name, request: Fields<RequestOf<Name>>): Message<ResponseOf<Name>> {
    this.#expire();
    const respond = (response: object) =>
      ({ header: { revision: this.revision }, ...response }) as unknown as Message<ResponseOf<Name>>;
    if (this.forbidden.includes(name)) throw refusal("permissionDenied");
    if (name === "LeaseKeepAlive") {
      const { ID = 0n } = request as Fields<"LeaseKeepAliveRequest">;
      const lease = this.#leases.get(ID);
      if (lease !== undefined) lease.expiresAt = this.#time.now + lease.ttlMs;
      return respond({ ID, TTL: lease === undefined ? 0 : lease.ttlMs / 1_000 });
    }
    const usedBytes = this.bytes + this.#peer.query("Status", {}).dbSize;
    this.#fileBytes = name === "Defragment" ? usedBytes : Math.max(this.#fileBytes, usedBytes);
    if (name === "Defragment") return respond({});
    if (name === "Status") {
      return respond({
        dbSize: this.#fileBytes,
        dbSizeInUse: usedBytes,
        errors: this.#isAlarmed ? ["memberID:1 alarm:NOSPACE "] : [],
      });
    }
    if (name === "Alarm") {
      const alarms = this.#isAlarmed ? [{ memberID: 1n, alarm: "NOSPACE" }] : [];
      if ((request as Fields<"AlarmRequest">).action === "DEACTIVATE") this.#isAlarmed = false;
      return respond({ alarms });
    }
    if (["Put", "Txn", "LeaseGrant"].includes(name)) this.#checkQuota(name as "Txn", request);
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

  /** etcd 3.4 refuses even transactions that put nothing. The request that crosses the quota may be applied and still be refused. */
  #checkQuota(name: "Put" | "Txn" | "LeaseGrant", request: Fields<"TxnRequest">): void {
    if (this.#isAlarmed) throw refusal("noSpace");
    if (this.#fileBytes < this.quotaBytes) return;
    this.#isAlarmed = true;
    this.counts.alarms++;
    if (name === "Txn" && this.#random() < 0.7) this.#apply(name, request);
    throw refusal("noSpace");
  }

  get #compacted(): number {
    return this.#peer.query("Changes", {}).compact_revision;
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
    if (name === "Compact") while (this.#peer.apply("Purge", {}).more);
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

  /** Delivers a watch's pending events, after a while. */
  #bring(watch: ModelWatch): void {
    if (watch.isInFlight) return;
    watch.isInFlight = true;
    this.#later(watch.member, () => {
      watch.isInFlight = false;
      if (!this.#watches.has(watch)) return;
      if (this.#random() < this.troubles.breakWatch) {
        this.#end(watch);
        return;
      }
      const { header, events, compact_revision } = this.#peer.query("Changes", {
        ...watch.request,
        start_revision: watch.next,
      });
      if (compact_revision > 0) {
        this.#tell(watch, { canceled: true, compact_revision });
        this.#watches.delete(watch);
        return;
      }
      const revision = header?.revision ?? 0;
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
      watch_id: 0n,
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
  /** The first revision that it has not delivered. */
  next: number;
  /** Whether the member is about to deliver more. */
  isInFlight = false;

  constructor(member: number, request: Fields<"WatchCreateRequest">, watcher: Watcher) {
    this.member = member;
    this.request = request;
    this.watcher = watcher;
    this.next = request.start_revision ?? 0;
  }
}
