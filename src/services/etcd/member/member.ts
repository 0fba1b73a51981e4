import { createHash, randomUUID } from "node:crypto";
import type { Peer } from "../../../actors/app/peer-handle.ts";
import type { Supervisor } from "../../../actors/app/supervisor.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import type { Consistency } from "../../../cluster/client/protocol.ts";
import type { Session } from "../../../cluster/client/session.ts";
import type { PeerId } from "../../../raft/message.ts";
import { performance } from "../../../timers.ts";
import { refusal, refusalOf } from "../errors.ts";
import type { Limits } from "../limits.ts";
import type { EtcdCommand, EtcdQuery, EtcdResult, EtcdStep, Requester } from "../machine.ts";
import type { Message } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { Semaphore } from "../semaphore.ts";
import type { KeyRange } from "../store/key-index.ts";
import { MAX_LONG_QUERIES } from "../store/suspended.ts";
import type { Client, Outgoing } from "../transport/call.ts";
import { Pause } from "../transport/pause.ts";
import { ChangeReader } from "../watch/change-reader.ts";
import { Feed } from "../watch/feed.ts";
import type { Alarms } from "./alarms.ts";
import type { Compactor } from "./compactor.ts";
import type { Hold, Holds, Objection } from "./holds.ts";
import { type UntimedOptions, withIdleTimeout } from "./idle-timeout.ts";
import { fillGaps } from "./pages.ts";
import { type BatchOptions, RequestBatcher } from "./request-batcher.ts";

/**
 * How long a serializable read waits for the peer to reach the revision already reported at its port, in milliseconds.
 * A partitioned peer may never reach it.
 */
const CATCH_UP_MS = 100;
/**
 * A write is isolated if none completed in this many milliseconds before it. For any other write, the next one soon
 * carries its commit index to the followers.
 */
const ISOLATED_MS = 5;
/**
 * The bytes of key-values that a response may inline: an equal share of `all` per request in flight, clamped to the two
 * bounds. Backpressure cannot hold back a response that the peer is building, so the rest is read while the response is
 * sent.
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

/** A peer as etcd's clients see it. All requests to its port pass through here. */
export class Member {
  readonly peer: Peer;
  readonly ID: bigint;
  /** The id of any member. */
  readonly idOf: (peer: PeerId) => bigint;
  readonly limits: Limits;
  readonly alarms: Alarms;
  readonly compactor: Compactor;
  readonly holds: Holds;
  readonly feed: Feed;
  /** On while the peer is paused. Everything at its port waits for the pause to end. */
  readonly pause = new Pause();
  /** The latest term in which the cluster had a leader. */
  term = 0;
  /** Whether a partition separates the peer from a majority of the voters. */
  isCutOff = false;
  readonly #supervisor: Supervisor;
  readonly #session: Session;
  /** Used for all requests that may write. */
  readonly #batcher: RequestBatcher;
  /** The part of each header that never changes. */
  readonly #ids: Uint8Array;
  /** The latest revision reported at this port. */
  #reported = 0;
  /** The last header. */
  #header = { revision: 0, term: 0, bytes: new Uint8Array() };
  readonly #longQueries = new Semaphore(MAX_LONG_QUERIES);
  /** The number of requests in flight whose responses may hold key-values. */
  #reading = 0;
  /** When the last write completed while there were watchers. */
  #wroteAt = Number.NEGATIVE_INFINITY;

  constructor(supervisor: Supervisor, peer: Peer, limits: Limits, alarms: Alarms, compactor: Compactor) {
    this.#supervisor = supervisor;
    this.peer = peer;
    this.limits = limits;
    this.alarms = alarms;
    this.compactor = compactor;
    this.holds = compactor.holds;
    this.idOf = (id) => idOf(`${supervisor.cluster} ${id}`);
    this.ID = this.idOf(peer.id);
    this.#ids = encode("ResponseHeader", { cluster_id: idOf(supervisor.cluster), member_id: this.ID });
    // Named after the peer, so that `Front` can block it from the peers that this one cannot reach.
    this.#session = supervisor.session({ client: peer.id });
    this.#batcher = new RequestBatcher(this.#session);
    this.feed = new Feed(new ChangeReader(this.#session, peer.id));
    this.holds.objections.add(this.#objection);
    compactor.barriers.add(this.#barrier);
  }

  /** Whether the peer is a learner in the committed configuration. */
  get isLearner(): boolean {
    return this.#supervisor.configuration.learners.includes(this.peer.id);
  }

  /** To be called when the member's port has closed: purges no longer wait for it. */
  close(): void {
    this.holds.objections.delete(this.#objection);
    this.compactor.barriers.delete(this.#barrier);
  }

  /** Whether the peer is the leader, or knows one. */
  async hasLeader(): Promise<boolean> {
    // A removed peer has no status.
    return (await this.peer.status().catch(() => undefined))?.leader !== undefined;
  }

  /**
   * The encoded response header. It is cached, since consecutive responses usually share it.
   * @param revision default: the latest reported at this port.
   */
  header(revision = this.#reported): Uint8Array {
    if (revision !== this.#header.revision || this.term !== this.#header.term) {
      const varying = encode("ResponseHeader", { revision, raft_term: this.term });
      this.#header = { revision, term: this.term, bytes: Buffer.concat([this.#ids, varying]) };
    }
    return this.#header.bytes;
  }

  /** Applies a request exactly once. @returns its encoded response. */
  propose(method: EtcdCommand[0], request: Uint8Array, user: Requester): Promise<Uint8Array> {
    const command: EtcdCommand = [method, request, user];
    // A lease may have any number of keys.
    if (method !== "LeaseRevoke") return this.#propose(command, this.#respond);
    return withIdleTimeout(this.#supervisor, undefined, (options) => this.#propose(command, this.#respond, options));
  }

  /** Like {@link propose}, for a request whose response may hold key-values. */
  write(method: "Put" | "DeleteRange" | "Txn", keys: KeysRequest): Promise<Outgoing> {
    return this.#withKeys(keys, (inlineBytes, options) =>
      this.#propose([method, keys.request, keys.user, inlineBytes], (result) => result, options),
    );
  }

  /** Like {@link query}, for a request whose response may hold key-values. */
  read(method: "Range" | "Txn", keys: KeysRequest, consistency: Consistency): Promise<Outgoing> {
    return this.#withKeys(keys, (inlineBytes, options) =>
      this.#inSteps([method, keys.request, keys.user, inlineBytes], keys.client, (step) =>
        this.#query(step, consistency, options),
      ),
    );
  }

  /**
   * Runs a query step by step. Most need only one step. The others hold memory at the peer, so their concurrency is
   * limited.
   */
  async #inSteps(
    query: NonNullable<EtcdStep["query"]>,
    client: Pick<Client, "signal">,
    run: (step: EtcdStep) => Promise<EtcdResult | null>,
  ): Promise<EtcdResult> {
    const result = await run({ ticket: "", query });
    if (result !== null) return result;
    return this.#longQueries.run(client.signal, async () => {
      const ticket = randomUUID();
      try {
        for (;;) {
          client.signal.throwIfAborted();
          const last = await run({ ticket, query });
          if (last !== null) return last;
        }
      } catch (error) {
        this.#queryPeer({ ticket }, "local").catch(() => {});
        throw error;
      }
    });
  }

  async #withKeys(
    { client, hasRanges }: KeysRequest,
    call: (inlineBytes: number, options?: UntimedOptions) => Promise<EtcdResult>,
  ): Promise<Outgoing> {
    const { all, most, least } = INLINE_BYTES;
    const inlineBytes = Math.max(least, Math.min(most, Math.floor(all / ++this.#reading)));
    const inFlight = this.holds.enter();
    try {
      const result = await (hasRanges
        ? withIdleTimeout(this.#supervisor, client.signal, (options) => call(inlineBytes, options))
        : call(inlineBytes));
      const [, , gaps] = result;
      return gaps === undefined ? this.#respond(result) : fillGaps(this, this.#respond(result), gaps, client.signal);
    } finally {
      this.#reading--;
      inFlight.count--;
    }
  }

  /** Reads one page of a long message from the peer. It waits as long as the client does. */
  async readPage(method: "RangePage" | "EventsPage", request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const options = { signal, timeoutMs: Number.POSITIVE_INFINITY };
    const run = (query: EtcdQuery | EtcdStep) => this.#queryPeer(query, "local", options);
    return (
      await (method === "EventsPage"
        ? run([method, request, null])
        : this.#inSteps([method, request, null], { signal }, run))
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
          this.#reported = Math.max(this.#reported, (result as EtcdResult)[0]);
          resolve(respond(result as EtcdResult));
        }
        if (this.feed.size > 0) this.#wakeFeed();
      };
      const failed = (error: RaftError) => {
        // The entry was rolled back, possibly because of another request in it. Distinct options make the retry a
        // separate entry.
        if (options === undefined && isUnexpected(error)) resolve(this.#propose(command, respond, {}));
        else reject(error);
      };
      this.#batcher.add({ command, resolve: answer, reject: failed }, options);
    });
  }

  /**
   * Delivers an isolated write to the watchers promptly. A follower learns of its commit only after a delay, unless a
   * linearizable query needs it.
   */
  #wakeFeed(): void {
    const now = performance.now();
    const isIsolated = now - this.#wroteAt >= ISOLATED_MS;
    this.#wroteAt = now;
    if (!isIsolated || this.#reported <= this.feed.revision) return;
    this.#queryPeer(["Status", new Uint8Array(), null], "linearizable").catch(() => {});
  }

  /** Like {@link propose}, for a request that needs space. */
  put(method: EtcdCommand[0], request: Uint8Array, user: Requester): Promise<Uint8Array> {
    return this.withSpace(request, () => this.propose(method, request, user));
  }

  /**
   * Calls `write` if the request fits in the quota. Otherwise it raises an alarm, which refuses all such requests until
   * it is disarmed.
   */
  withSpace<Response>(request: Uint8Array, write: () => Promise<Response>): Promise<Response> {
    this.alarms.checkSpace();
    if (this.limits.quotaBackendBytes === Number.POSITIVE_INFINITY) return write();
    return this.#checkSpace(request.length).then(write);
  }

  async #checkSpace(bytes: number): Promise<void> {
    const [, response] = await this.#queryPeer(["Status", new Uint8Array(), null], "local");
    if (decode("StatusResponse", response).dbSize + bytes <= this.limits.quotaBackendBytes) return;
    this.alarms.activate({ memberID: this.ID, alarm: "NOSPACE" });
    throw refusal("noSpace");
  }

  /** Runs a read-only request. */
  async query(
    method: EtcdQuery[0],
    request: Uint8Array,
    user: Requester,
    consistency: Consistency = "linearizable",
  ): Promise<Uint8Array> {
    return this.#respond(await this.#query([method, request, user], consistency));
  }

  #query(query: EtcdQuery | EtcdStep, consistency: Consistency, options?: UntimedOptions): Promise<EtcdResult> {
    return consistency === "local" ? this.#queryLocal(query, options) : this.#queryPeer(query, consistency, options);
  }

  /**
   * Answers a query from the peer's local state, after waiting briefly for it to reach the revision reported at this
   * port.
   */
  async #queryLocal(query: EtcdQuery | EtcdStep, untimed?: UntimedOptions): Promise<EtcdResult> {
    const options = { ...untimed, consistency: "local", via: [this.peer.id] } as const;
    try {
      return await this.#session.query<EtcdResult>(query, { ...options, timeoutMs: CATCH_UP_MS });
    } catch (error) {
      if (!(error instanceof RaftError && error.code === "ERR_TIMEOUT")) throw error;
      return this.#supervisor.query<EtcdResult>(query, { ...options, client: this.peer.id });
    }
  }

  /** The peer's revision. It is never lower than that of a response already sent from this port. */
  async revision(): Promise<number> {
    return (await this.revisions()).current;
  }

  /**
   * The peer's {@link revision}, and the revision of its last compaction.
   * @throws a permission error if `keys` is given and the user may not read them.
   */
  async revisions(keys?: KeyRange, user: Requester = null): Promise<Revisions> {
    const [current, response] = await this.#queryPeer(
      ["Changes", encode("WatchCreateRequest", keys ?? {}), user],
      "local",
    );
    return { current, compacted: decode("WatchResponse", response).compact_revision };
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

  /** Like {@link holdHistory}, but linearizable, and with the state of that revision that has no history. */
  async holdState(signal: AbortSignal): Promise<Revisions & Hold & Message<"UnversionedResponse">> {
    const inFlight = this.holds.enter();
    try {
      const [current, response] = await withIdleTimeout(this.#supervisor, signal, (options) =>
        this.#queryPeer(["Unversioned", new Uint8Array(), null], "linearizable", options),
      );
      const state = decode("UnversionedResponse", response);
      return { ...state, current, ...this.holds.hold(state.compacted, signal) };
    } finally {
      inFlight.count--;
    }
  }

  /** Writes to the cluster's logger, or else emits a process warning. */
  warn(warning: RaftError): void {
    this.#supervisor.warn(warning);
  }

  /** Resolves once the peer has applied all that is committed. It rejects at once if the peer is down. */
  readonly #barrier = (timeoutMs: number): Promise<unknown> =>
    this.peer.query(["Status", new Uint8Array(), null] satisfies EtcdQuery, { timeoutMs });

  readonly #objection: Objection = (compacted, waitedMs) => this.feed.needs(compacted, waitedMs);

  #queryPeer(query: EtcdQuery | EtcdStep, consistency: Consistency, options?: UntimedOptions): Promise<EtcdResult> {
    return this.#session.query<EtcdResult>(query, { consistency, via: [this.peer.id], ...options });
  }

  readonly #respond = ([revision, response]: EtcdResult): Uint8Array => {
    this.#reported = Math.max(this.#reported, revision);
    // Every response has its header in field 1, as a PutResponse does.
    return Buffer.concat([encode("PutResponse", { header: this.header(revision) }), response]);
  };
}

/** The extent of a peer's history. */
export interface Revisions {
  readonly current: number;
  /** -1 if there was no compaction. */
  readonly compacted: number;
}

/** Whether the state machine has thrown anything but a refusal. */
function isUnexpected({ code, cause }: RaftError): boolean {
  return code === "ERR_MACHINE_THREW" && (cause as Error | undefined)?.name !== "EtcdError";
}

/** 63 bits of a hash; never 0, which means "no id". */
function idOf(name: string): bigint {
  return (createHash("sha256").update(name).digest().readBigUInt64BE() >> 1n) | 1n;
}
