import { createHash, randomUUID } from "node:crypto";
import type { Session } from "../../actors/client/session.ts";
import type { Peer } from "../../actors/peer-handle.ts";
import type { Consistency } from "../../actors/shared/protocol.ts";
import type { Supervisor } from "../../actors/supervisor.ts";
import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { performance } from "../../timers.ts";
import { refusal, refusalOf } from "../errors.ts";
import type { Limits } from "../limits.ts";
import type { EtcdCommand, EtcdQuery, EtcdResult, EtcdStep, Requester } from "../machine.ts";
import { withHeader } from "../proto/frequent-messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { Semaphore } from "../semaphore.ts";
import type { KeyRange } from "../store/key-index.ts";
import { MAX_LONG_QUERIES } from "../store/suspended.ts";
import type { Client, Outgoing } from "../transport/call.ts";
import { Pause } from "../transport/pause.ts";
import { Feed } from "../watch/feed.ts";
import { History } from "../watch/history.ts";
import type { Alarms } from "./alarms.ts";
import type { Hold, Holds } from "./holds.ts";
import { fillGaps } from "./pages.ts";
import { type PatientOptions, patiently } from "./patience.ts";
import type { Purger } from "./purger.ts";
import { type BatchOptions, RequestBatcher } from "./request-batcher.ts";

/** How long a read that may be old waits until the peer has what was told at its port, in milliseconds. If the peer is cut off, it may never. */
const CATCH_UP_MS = 100;
/** A write is alone if none was answered for so many milliseconds before it. Otherwise the next one soon tells the followers of it. */
const ALONE_MS = 5;
/**
 * The bytes of key-values that a response may hold: a share of these for all requests in flight, within the two bounds. Backpressure
 * cannot hold back a response that the peer is building, so more is read only while it is sent.
 */
const INLINE_BYTES = { all: 8 << 20, most: 1 << 20, least: 4 << 10 } as const;

/** A client's request for keys. */
export interface KeysRequest {
  readonly request: Uint8Array;
  readonly user: Requester;
  readonly client: Client;
  /** Whether its work grows with the data. */
  readonly hasRanges: boolean;
}

/** A peer as etcd's clients know it. What comes in at its port goes through it. */
export class Member {
  readonly peer: Peer;
  readonly ID: bigint;
  /** The id of any member. */
  readonly idOf: (peer: PeerId) => bigint;
  readonly limits: Limits;
  readonly alarms: Alarms;
  readonly purger: Purger;
  readonly holds: Holds;
  readonly feed: Feed;
  /** While the peer is paused. Everything at its port waits for the end. */
  readonly pause = new Pause();
  /** The latest term that the cluster has had a leader in. */
  term = 0;
  readonly #supervisor: Supervisor;
  readonly #session: Session;
  /** For all that may change something. */
  readonly #batcher: RequestBatcher;
  /** The part of each header that never changes. */
  readonly #ids: Uint8Array;
  /** The latest revision that was told at this port. */
  #told = 0;
  /** The last header. */
  #header = { revision: 0, term: 0, bytes: new Uint8Array() };
  readonly #longQueries = new Semaphore(MAX_LONG_QUERIES);
  /** The number of requests in flight whose responses may hold key-values. */
  #reading = 0;
  /** When the last write was answered while there were watchers. */
  #wroteAt = Number.NEGATIVE_INFINITY;

  constructor(supervisor: Supervisor, peer: Peer, limits: Limits, alarms: Alarms, purger: Purger) {
    this.#supervisor = supervisor;
    this.peer = peer;
    this.limits = limits;
    this.alarms = alarms;
    this.purger = purger;
    this.holds = purger.holds;
    this.idOf = (id) => idOf(`${supervisor.cluster} ${id}`);
    this.ID = this.idOf(peer.id);
    this.#ids = encode("ResponseHeader", { cluster_id: idOf(supervisor.cluster), member_id: this.ID });
    // It has the name of the peer, by which `Front` keeps it from the peers that this one cannot reach.
    this.#session = supervisor.session({ client: peer.id });
    this.#batcher = new RequestBatcher(this.#session);
    this.feed = new Feed(new History(this.#session, peer.id));
    this.holds.objections.add((compacted, waitedMs) => this.feed.needs(compacted, waitedMs));
    purger.barriers.add((timeoutMs) => this.#barrier(timeoutMs));
  }

  /** Whether the peer leads, or knows the leader. */
  async hasLeader(): Promise<boolean> {
    return (await this.peer.status()).leader !== undefined;
  }

  /**
   * The header of a response, as bytes: most answers in a row have the same.
   * @param revision without it, the latest that was told at this port.
   */
  header(revision = this.#told): Uint8Array {
    if (revision !== this.#header.revision || this.term !== this.#header.term) {
      const varying = encode("ResponseHeader", { revision, raft_term: this.term });
      this.#header = { revision, term: this.term, bytes: Buffer.concat([this.#ids, varying]) };
    }
    return this.#header.bytes;
  }

  /** Has a request carried out exactly once. @returns its response, as bytes. */
  propose(method: EtcdCommand[0], request: Uint8Array, user: Requester): Promise<Uint8Array> {
    const command: EtcdCommand = [method, request, user];
    // A lease may have any number of keys.
    if (method !== "LeaseRevoke") return this.#propose(command, this.#respond);
    return patiently(this.#supervisor, undefined, (options) => this.#propose(command, this.#respond, options));
  }

  /** Like {@link propose}, for a request whose response may hold key-values. */
  write(method: "Put" | "DeleteRange" | "Txn", asked: KeysRequest): Promise<Outgoing> {
    return this.#withKeys(asked, (inlineBytes, options) =>
      this.#propose([method, asked.request, asked.user, inlineBytes], (result) => result, options),
    );
  }

  /** Like {@link query}, for a request whose response may hold key-values. */
  read(method: "Range" | "Txn", asked: KeysRequest, consistency: Consistency): Promise<Outgoing> {
    return this.#withKeys(asked, (inlineBytes, options) =>
      this.#inSteps([method, asked.request, asked.user, inlineBytes], asked.client, (step) =>
        this.#query(step, consistency, options),
      ),
    );
  }

  /** Asks for one step of a query after the other. Most have only one. The others hold memory at the peer, so they take turns. */
  async #inSteps(
    query: NonNullable<EtcdStep["query"]>,
    client: Pick<Client, "signal">,
    ask: (step: EtcdStep) => Promise<EtcdResult | null>,
  ): Promise<EtcdResult> {
    const result = await ask({ ticket: "", query });
    if (result !== null) return result;
    return this.#longQueries.run(client.signal, async () => {
      const ticket = randomUUID();
      try {
        for (;;) {
          client.signal.throwIfAborted();
          const last = await ask({ ticket, query });
          if (last !== null) return last;
        }
      } catch (error) {
        this.#ask({ ticket }, "local").catch(() => {});
        throw error;
      }
    });
  }

  async #withKeys(
    { client, hasRanges }: KeysRequest,
    call: (inlineBytes: number, options?: PatientOptions) => Promise<EtcdResult>,
  ): Promise<Outgoing> {
    const { all, most, least } = INLINE_BYTES;
    const inlineBytes = Math.max(least, Math.min(most, Math.floor(all / ++this.#reading)));
    const inFlight = this.holds.enter();
    try {
      const result = await (hasRanges
        ? patiently(this.#supervisor, client.signal, (options) => call(inlineBytes, options))
        : call(inlineBytes));
      const [, , gaps] = result;
      return gaps === undefined ? this.#respond(result) : fillGaps(this, this.#respond(result), gaps, client.signal);
    } finally {
      this.#reading--;
      inFlight.count--;
    }
  }

  /** Has the peer read a page of a long message. It takes as long as the client waits. */
  async readPage(method: "RangePage" | "EventsPage", request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const options = { signal, timeoutMs: Number.POSITIVE_INFINITY };
    const ask = (query: EtcdQuery | EtcdStep) => this.#ask(query, "local", options);
    return (
      await (method === "EventsPage"
        ? ask([method, request, null])
        : this.#inSteps([method, request, null], { signal }, ask))
    )[1];
  }

  #propose<Response>(
    command: EtcdCommand,
    respond: (result: EtcdResult) => Response,
    options?: BatchOptions,
  ): Promise<Response> {
    // Not an async function: that would add two promises to every request.
    return new Promise((resolve, reject) => {
      if (command[1].length > this.limits.maxRequestBytes) throw refusal("requestTooLarge");
      const answer = (result: unknown) => {
        if (typeof result === "string") reject(refusalOf(result));
        else {
          this.#told = Math.max(this.#told, (result as EtcdResult)[0]);
          resolve(respond(result as EtcdResult));
        }
        if (this.feed.size > 0) this.#hurryFeed();
      };
      const failed = (error: RaftError) => {
        // Nothing of the entry was applied, and another request may be at fault. With options of its own this one travels alone.
        if (options === undefined && isUnexpected(error)) resolve(this.#propose(command, respond, {}));
        else reject(error);
      };
      this.#batcher.add({ command, resolve: answer, reject: failed }, options);
    });
  }

  /** Lets the watchers hear of a write that is alone. A follower learns of its commit only after a while, unless a linearizable query needs it. */
  #hurryFeed(): void {
    const now = performance.now();
    const isAlone = now - this.#wroteAt >= ALONE_MS;
    this.#wroteAt = now;
    if (!isAlone || this.#told <= this.feed.revision) return;
    this.#ask(["Status", new Uint8Array(), null], "linearizable").catch(() => {});
  }

  /** Like {@link propose}, for a request that needs space. */
  put(method: EtcdCommand[0], request: Uint8Array, user: Requester): Promise<Uint8Array> {
    return this.withSpace(request, () => this.propose(method, request, user));
  }

  /** Calls `write` if there is space for a request. When there is too little, an alarm refuses all of these until it is disarmed. */
  withSpace<Response>(request: Uint8Array, write: () => Promise<Response>): Promise<Response> {
    this.alarms.checkSpace();
    if (this.limits.quotaBackendBytes === Number.POSITIVE_INFINITY) return write();
    return this.#checkSpace(request.length).then(write);
  }

  async #checkSpace(bytes: number): Promise<void> {
    const [, response] = await this.#ask(["Status", new Uint8Array(), null], "local");
    if (decode("StatusResponse", response).dbSize + bytes <= this.limits.quotaBackendBytes) return;
    this.alarms.activate({ memberID: this.ID, alarm: "NOSPACE" });
    throw refusal("noSpace");
  }

  /** Has a request answered that changes nothing. */
  async query(
    method: EtcdQuery[0],
    request: Uint8Array,
    user: Requester,
    consistency: Consistency = "linearizable",
  ): Promise<Uint8Array> {
    return this.#respond(await this.#query([method, request, user], consistency));
  }

  #query(query: EtcdQuery | EtcdStep, consistency: Consistency, options?: PatientOptions): Promise<EtcdResult> {
    return consistency === "local" ? this.#askSoon(query, options) : this.#ask(query, consistency, options);
  }

  /** Has a query answered with what the peer has. That is what was told at this port, too, unless the peer does not get it soon. */
  async #askSoon(query: EtcdQuery | EtcdStep, patient?: PatientOptions): Promise<EtcdResult> {
    const options = { ...patient, consistency: "local", via: [this.peer.id] } as const;
    try {
      return await this.#session.query<EtcdResult>(query, { ...options, timeoutMs: CATCH_UP_MS });
    } catch (error) {
      if (!(error instanceof RaftError && error.code === "ERR_TIMEOUT")) throw error;
      return this.#supervisor.query<EtcdResult>(query, { ...options, client: this.peer.id });
    }
  }

  /** The peer's revision. It is never before that of an answer that was given at this port. */
  async revision(): Promise<number> {
    return (await this.revisions()).present;
  }

  /**
   * The peer's {@link revision}, and that of its last compaction.
   * @throws what tells that the user may not read these keys, if there are any.
   */
  async revisions(keys?: KeyRange, user: Requester = null): Promise<Revisions> {
    const [present, response] = await this.#ask(["Changes", encode("WatchCreateRequest", keys ?? {}), user], "local");
    return { present, compacted: decode("WatchResponse", response).compact_revision };
  }

  /** The peer's {@link revisions}, with a hold on all history since the compaction. */
  async holdHistory(signal: AbortSignal): Promise<Revisions & Hold> {
    const inFlight = this.holds.enter();
    try {
      const revisions = await this.revisions();
      return { ...revisions, ...this.holds.hold(revisions.compacted, signal) };
    } finally {
      inFlight.count--;
    }
  }

  /** Resolves once the peer has applied all that is committed. It rejects at once if the peer is down. */
  #barrier(timeoutMs: number): Promise<unknown> {
    return this.peer.query(["Status", new Uint8Array(), null] satisfies EtcdQuery, { timeoutMs });
  }

  #ask(query: EtcdQuery | EtcdStep, consistency: Consistency, options?: PatientOptions): Promise<EtcdResult> {
    return this.#session.query<EtcdResult>(query, { consistency, via: [this.peer.id], ...options });
  }

  readonly #respond = ([revision, response]: EtcdResult): Uint8Array => {
    this.#told = Math.max(this.#told, revision);
    return withHeader(this.#ids, revision, this.term, response);
  };
}

/** How far the history of a peer reaches. */
export interface Revisions {
  readonly present: number;
  /** -1 if there was no compaction. */
  readonly compacted: number;
}

/** Whether the state machine has thrown anything but a refusal. */
function isUnexpected({ code, cause }: RaftError): boolean {
  return code === "ERR_MACHINE_THREW" && (cause as Error | undefined)?.name !== "EtcdError";
}

/** 63 bits of a hash, and never 0, which would mean that there is none. */
function idOf(name: string): bigint {
  return (createHash("sha256").update(name).digest().readBigUInt64BE() >> 1n) | 1n;
}
