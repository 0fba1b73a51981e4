import { createHash } from "node:crypto";
import { Caller } from "../../actors/client/caller.ts";
import type { Session } from "../../actors/client/session.ts";
import type { Peer } from "../../actors/peer-handle.ts";
import type { Consistency } from "../../actors/shared/protocol.ts";
import type { Supervisor } from "../../actors/supervisor.ts";
import { RaftError } from "../../raft/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { delay, performance } from "../../timers.ts";
import { refusal, refusalOf } from "../errors.ts";
import type { Limits } from "../limits.ts";
import type { EtcdCommand, EtcdQuery, EtcdResult, Requester } from "../machine.ts";
import { withHeader } from "../proto/frequent-messages.ts";
import type { Fields } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { KeyRange } from "../store/key-index.ts";
import { Pause } from "../transport/pause.ts";
import { type Changes, Feed } from "../watch/feed.ts";
import type { Alarms } from "./alarms.ts";

/** How long the feed waits for further changes before it asks again, in milliseconds. The question or its answer may have been lost. */
const PATIENCE_MS = 1_000;
/** How long a read that may be old waits until the peer has what was told at its port, in milliseconds. If the peer is cut off, it may never. */
const CATCH_UP_MS = 100;
/** The wait before a peer that could not answer is asked again. */
const PAUSE_MS = 20;
/** A write is alone if none was answered for so many milliseconds before it. Otherwise the next one soon tells the followers of it. */
const ALONE_MS = 5;

/** A peer as etcd's clients know it. What comes in at its port goes through it. */
export class Member {
  readonly peer: Peer;
  readonly ID: bigint;
  /** The id of any member. */
  readonly idOf: (peer: PeerId) => bigint;
  readonly limits: Limits;
  readonly alarms: Alarms;
  readonly feed: Feed;
  /** While the peer is paused. Everything at its port waits for the end. */
  readonly pause = new Pause();
  /** The latest term that the cluster has had a leader in. */
  term = 0;
  readonly #supervisor: Supervisor;
  readonly #session: Session;
  /** For all that may change something. */
  readonly #caller: Caller;
  /** The part of each header that never changes. */
  readonly #ids: Uint8Array;
  /** The latest revision that was told at this port. */
  #told = 0;
  /** The last header. */
  #header = { revision: 0, term: 0, bytes: new Uint8Array() };
  /** The last log entry whose changes the feed has read. */
  #fed = 0;
  /** When the last write was answered while there were watchers. */
  #wroteAt = Number.NEGATIVE_INFINITY;

  constructor(supervisor: Supervisor, peer: Peer, limits: Limits, alarms: Alarms) {
    this.#supervisor = supervisor;
    this.peer = peer;
    this.limits = limits;
    this.alarms = alarms;
    this.idOf = (id) => idOf(`${supervisor.cluster} ${id}`);
    this.ID = this.idOf(peer.id);
    this.#ids = encode("ResponseHeader", { cluster_id: idOf(supervisor.cluster), member_id: this.ID });
    // It has the name of the peer, by which `Front` keeps it from the peers that this one cannot reach.
    this.#session = supervisor.session({ client: peer.id });
    this.#caller = new Caller(this.#session);
    this.feed = new Feed(({ start_revision, prev_kv, isNews }) => {
      const request = { key: "\0", range_end: "\0", start_revision, prev_kv };
      return this.changes(request, isNews ? this.#fed + 1 : 0);
    });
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
    // Not an async function: that would add two promises to every request.
    return new Promise((resolve, reject) => {
      if (request.length > this.limits.maxRequestBytes) throw refusal("requestTooLarge");
      const command: EtcdCommand = [method, request, user];
      const answer = (result: unknown) => {
        if (typeof result === "string") reject(refusalOf(result));
        else resolve(this.#respond(result as EtcdResult));
        if (this.feed.size > 0) this.#hurryFeed();
      };
      this.#caller.add({ command, resolve: answer, reject });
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

  /** Like {@link propose}, for a request that needs space. When there is too little, an alarm refuses all of these until it is disarmed. */
  put(method: EtcdCommand[0], request: Uint8Array, user: Requester): Promise<Uint8Array> {
    this.alarms.checkSpace();
    if (this.limits.quotaBackendBytes === Number.POSITIVE_INFINITY) return this.propose(method, request, user);
    return this.#checkSpace(request.length).then(() => this.propose(method, request, user));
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
    const query: EtcdQuery = [method, request, user];
    return this.#respond(await (consistency === "local" ? this.#askSoon(query) : this.#ask(query, consistency)));
  }

  /** Has a query answered with what the peer has. That is what was told at this port, too, unless the peer does not get it soon. */
  async #askSoon(query: EtcdQuery): Promise<EtcdResult> {
    const options = { consistency: "local", via: [this.peer.id] } as const;
    try {
      return await this.#session.query<EtcdResult>(query, { ...options, timeoutMs: CATCH_UP_MS });
    } catch (error) {
      if (!(error instanceof RaftError && error.code === "ERR_TIMEOUT")) throw error;
      return this.#supervisor.query<EtcdResult>(query, { ...options, client: this.peer.id });
    }
  }

  /**
   * The peer's revision. It is never before that of an answer that was given at this port.
   * @throws what tells that the user may not read these keys, if there are any.
   */
  async revision(keys?: KeyRange, user: Requester = null): Promise<number> {
    const request = encode("WatchCreateRequest", keys ?? {});
    const [revision] = await this.#ask(["Changes", request, keys === undefined ? null : user], "local");
    return revision;
  }

  /** The changes of a range of keys; undefined when the peer does not answer in time. */
  async changes(request: Fields<"WatchCreateRequest">, minIndex = 0): Promise<Changes | undefined> {
    try {
      const query: EtcdQuery = ["Changes", encode("WatchCreateRequest", request), null];
      const options = { consistency: "local", via: [this.peer.id], timeoutMs: PATIENCE_MS, minIndex } as const;
      const { answer, index } = await this.#session.read<EtcdResult>(query, options);
      const [present, response] = answer;
      const { events, compact_revision, header } = decode("WatchResponse", response);
      const revision = header?.revision ?? present;
      // Otherwise there is more to read before the peer applies more.
      if (minIndex > 0 && revision === present) this.#fed = index;
      return { events, compact_revision, revision };
    } catch {
      await delay(PAUSE_MS);
      return undefined;
    }
  }

  #ask(query: EtcdQuery, consistency: Consistency): Promise<EtcdResult> {
    return this.#session.query<EtcdResult>(query, { consistency, via: [this.peer.id] });
  }

  #respond([revision, response]: EtcdResult): Uint8Array {
    this.#told = Math.max(this.#told, revision);
    return withHeader(this.#ids, revision, this.term, response);
  }
}

/** 63 bits of a hash, and never 0, which would mean that there is none. */
function idOf(name: string): bigint {
  return (createHash("sha256").update(name).digest().readBigUInt64BE() >> 1n) | 1n;
}
