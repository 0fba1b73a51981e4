import { firstPassing } from "../../base/binary-search.ts";
import { fromErrorData } from "../../base/errors/error-data.ts";
import type { RaftError } from "../../base/errors/errors.ts";
import { withoutStack } from "../../base/errors/without-stack.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { Applied } from "../../machine/apply.ts";
import { decodeResults } from "../../machine/codec/codec.ts";
import { BATCH_HEADER_BYTES, ENTRY_HEADER_BYTES, EntryKind, packRanges, rangeBytes } from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Call, CallOptions } from "./call.ts";
import type { LaterWrites } from "./later-writes.ts";
import { type ChannelReply, type ChannelRequest, QUERY_OVERHEAD_BYTES } from "./protocol.ts";

/**
 * The limits of one message. A full one is sent without waiting for the loop iteration to end, so that the peer works on
 * it while the app makes more calls. A single call that exceeds `bytes` travels alone.
 */
const BATCH_LIMITS = {
  /** A message becomes one batch of the log. A leader would have to split a larger one for a lagging follower. */
  commands: { calls: 512, bytes: 256 << 10 },
  /** Queries share no disk write, so small batches cost little. Their answers travel together, however large each is. */
  queries: { calls: 32, bytes: 64 << 10 },
} as const;

/** A peer that has not replied to a cancellation for this many milliseconds may hang. */
const SILENCE_MS = 500;

/** The client's end of an ordered, reliable connection to one incarnation of a peer. */
export interface Port {
  /** Called once. `onClose` follows the last reply. */
  listen(onReply: (reply: ChannelReply) => void, onClose: () => void): void;
  /** Takes ownership of the request's bytes. */
  send(request: ChannelRequest): void;
  /** Delivers the replies that have arrived, synchronously. */
  drain(): void;
  /** Transmits what was sent, and drains, without the event loop. Undefined if the transport cannot. */
  readonly poll?: (() => void) | undefined;
  close(): void;
}

/** What a peer reports without being asked. */
export type PeerReport = Extract<ChannelReply, { kind: "leader" | "applied" | "trace" | "debug-state" }>;

/** Receives a peer's replies. `id` names the attempt: it is the latest if it equals `call.id` on `call.channel`. */
export interface ChannelOwner {
  readonly writes: LaterWrites;
  isLeader(channel: Channel): boolean;
  onReport(channel: Channel, report: PeerReport): void;
  /** The peer is about to answer for the first time. It had applied the entries up to `index` before that. */
  onFirstAnswer(index: number): void;
  /** For a query, `index` is the last entry that the answer reflects, and `term` is 0. */
  onResult(channel: Channel, call: Call, id: number, result: Applied, index: number, term: number): void;
  onRefused(channel: Channel, call: Call, id: number, error: RaftError): void;
  /** The peer's thread has ended, and no reply will follow. */
  onClosed(channel: Channel): void;
}

/** A message that is not fully answered. */
interface Batch {
  readonly firstId: number;
  /** Undefined for those that were answered. */
  readonly calls: (Call | undefined)[];
  /** Its size in the peer's memory. */
  readonly bytes: number;
  readonly isCommands: boolean;
  unanswered: number;
}

/** Batches the calls of one loop iteration for one incarnation of a peer, and matches its replies to them. */
export class Channel {
  readonly peer: PeerId;
  readonly #closed = Promise.withResolvers<void>();
  /** Resolves after {@link ChannelOwner.onClosed}. */
  readonly closed = this.#closed.promise;
  /** That of the latest reply `answers`. */
  aheadMs = 0;
  /** That of the reply `failed`. */
  failure: RaftError | undefined;
  /** The part of `inFlightBytes` that commands take. */
  commandBytes = 0;
  readonly #port: Port;
  readonly #clock: Clock;
  readonly #owner: ChannelOwner;
  /** Concurrent calls have no order, so queries do not split a batch of commands. */
  readonly #unsent = { commands: [] as Call[], queries: [] as Call[] };
  /** The ids of withdrawn queries. The peer searches all its queries for each cancellation, so these are batched too. */
  #cancelled: number[] = [];
  /** When the first query was withdrawn since the peer's last reply. */
  #silentSince: number | undefined;
  /** Ordered by id. */
  readonly #inFlight: Batch[] = [];
  #inFlightBytes = 0;
  #nextId = 1;
  #isFlushScheduled = false;
  #hasAnswered = false;
  #isClosed = false;

  constructor(peer: PeerId, port: Port, clock: Clock, owner: ChannelOwner) {
    this.peer = peer;
    this.#port = port;
    this.#clock = clock;
    this.#owner = owner;
    port.listen(
      (reply) => this.#onReply(reply),
      () => this.end(),
    );
  }

  /**
   * The size of all unanswered attempts, including those that their callers have abandoned: a paused peer still holds
   * them.
   */
  get inFlightBytes(): number {
    return this.#inFlightBytes;
  }

  /** Whether the peer seems to hang. An idle peer replies at once when a long poll is cancelled. */
  get isSilent(): boolean {
    return this.#silentSince !== undefined && this.#clock.now() - this.#silentSince >= SILENCE_MS;
  }

  /** Sends an attempt at the end of this loop iteration, or sooner. */
  add(call: Call): void {
    call.channel = this;
    call.id = 0;
    const kind = kindOf(call);
    if (this.#unsent[kind].push(call) >= BATCH_LIMITS[kind].calls) this.#flush(kind);
    else this.#scheduleFlush();
  }

  /** Withdraws the latest attempt if it is unsent, and cancels it if it is a query. Its reply is still reported. */
  withdraw(call: Call): void {
    call.channel = undefined;
    if (this.#isClosed) return;
    const unsent = this.#unsent[kindOf(call)];
    if (call.id === 0) unsent.splice(unsent.indexOf(call), 1);
    else if (!call.isCommand) {
      this.#cancelled.push(call.id);
      this.#silentSince ??= this.#clock.now();
      this.#scheduleFlush();
    }
  }

  /** Sends the unsent queries, and handles the replies that have arrived. @returns false if that needs the event loop. */
  poll(): boolean {
    if (this.#isClosed || this.#port.poll === undefined) return false;
    this.#flush("queries");
    this.#port.poll();
    return true;
  }

  /** Ends the peer's quiescence. */
  wake(): void {
    if (!this.#isClosed) this.#port.send({ kind: "wake" });
  }

  /** The peer's thread has ended: handles its last replies, and reports the end. */
  end(): void {
    if (this.#isClosed) return;
    this.#port.drain();
    this.#port.close();
    this.#isClosed = true;
    this.#owner.onClosed(this);
    this.#closed.resolve();
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.#clock.immediate(this.#flushAll);
  }

  readonly #flushAll = (): void => {
    this.#isFlushScheduled = false;
    if (this.#isClosed) return;
    if (this.#cancelled.length > 0) this.#port.send({ kind: "cancel", ids: this.#cancelled.splice(0) });
    this.#flush("commands");
    this.#flush("queries");
  };

  #flush(kind: Kind): void {
    const calls = this.#unsent[kind];
    while (calls.length > 0) this.#send(calls.splice(0, batchLength(calls, BATCH_LIMITS[kind].bytes)));
  }

  #send(calls: Call[]): void {
    const { kind, pipeline, minIndex, onAppended } = (calls[0] as Call).options;
    const firstId = this.#nextId;
    const count = calls.length;
    for (const call of calls) {
      call.id = this.#nextId++;
      call.indeterminate++;
    }
    const packed = packRanges(pipeline === undefined ? EntryKind.command : EntryKind.sessionCommand, calls.map(dataOf));
    const payload = packed.length - BATCH_HEADER_BYTES - count * ENTRY_HEADER_BYTES;
    const bytes = kind === "propose" ? payload : payload + count * QUERY_OVERHEAD_BYTES;
    this.#inFlight.push({ firstId, calls, bytes, isCommands: kind === "propose", unanswered: count });
    if (kind === "propose") this.commandBytes += bytes;
    this.#inFlightBytes += bytes;
    const isFollowed = kind === "propose" && this.#owner.writes.isFollowing;
    if (isFollowed) this.#owner.writes.onSend({ channel: this, firstId, count, isWithLeader: this.#isLeader });
    this.#port.send(
      kind === "propose"
        ? { kind, firstId, count, packed, notifyAppended: isFollowed || onAppended !== undefined }
        : { kind: "query", firstId, count, packed, consistency: kind, minIndex },
    );
  }

  readonly #isLeader = (): boolean => this.#owner.isLeader(this);

  #onReply(reply: ChannelReply): void {
    this.#silentSince = undefined;
    this.#owner.writes.onReply(this, reply);
    switch (reply.kind) {
      case "results":
        this.#onResults(reply.firstId, decodeResults(reply.results), reply.index, 1, reply.term);
        break;
      case "answers":
        this.aheadMs = reply.aheadMs ?? 0;
        this.#onResults(reply.firstId, decodeResults(reply.answers, reply.isLent), reply.index, 0, 0);
        break;
      case "refused":
        for (let id = reply.firstId; id < reply.firstId + reply.count; id++) {
          const call = this.#take(id);
          if (call === undefined) continue;
          const error = withoutStack(() => fromErrorData(reply.error));
          this.#owner.onRefused(this, call, id, error);
        }
        break;
      case "appended":
        this.#onAppended(reply);
        break;
      case "failed":
        this.failure = fromErrorData(reply.error);
        break;
      default:
        this.#owner.onReport(this, reply);
    }
  }

  /** @param step by how much the index rises from one result to the next. */
  #onResults(firstId: number, results: readonly Applied[], index: number, step: number, term: number): void {
    if (!this.#hasAnswered) this.#owner.onFirstAnswer(index - step);
    this.#hasAnswered = true;
    for (let at = 0; at < results.length; at++) {
      const call = this.#take(firstId + at);
      if (call === undefined) continue;
      this.#owner.onResult(this, call, firstId + at, results[at] as Applied, index + at * step, term);
    }
  }

  #onAppended({ firstId, count, index, term }: ChannelReply & { kind: "appended" }): void {
    const batch = this.#inFlight[this.#find(firstId)];
    for (let at = 0; at < count; at++) {
      const call = batch?.calls[firstId - batch.firstId + at];
      try {
        if (call?.isAwaited) call.options.onAppended?.({ index: index + at, term });
      } catch (error) {
        // It becomes an uncaught exception, and the remaining replies are still handled.
        this.#clock.microtask(() => {
          throw error;
        });
      }
    }
  }

  /** Removes the attempt that a reply is for. Undefined for the second reply that a cancelled query may get. */
  #take(id: number): Call | undefined {
    const at = this.#find(id);
    const batch = this.#inFlight[at];
    const call = batch?.calls[id - batch.firstId];
    if (batch === undefined || call === undefined) return undefined;
    batch.calls[id - batch.firstId] = undefined;
    if (--batch.unanswered === 0) {
      this.#inFlight.splice(at, 1);
      this.#inFlightBytes -= batch.bytes;
      if (batch.isCommands) this.commandBytes -= batch.bytes;
    }
    return call;
  }

  /** The position of the last batch that begins at or before `id`; -1 if there is none. */
  #find(id: number): number {
    return firstPassing(0, this.#inFlight.length, (at) => (this.#inFlight[at] as Batch).firstId > id) - 1;
  }
}

type Kind = keyof typeof BATCH_LIMITS;

const kindOf = (call: Call): Kind => (call.isCommand ? "commands" : "queries");
const dataOf = (call: Call) => call.data;

/** How many of the first calls fit into one message. */
function batchLength(calls: readonly Call[], maxBytes: number): number {
  const first = calls[0] as Call;
  let bytes = BATCH_HEADER_BYTES;
  const end = calls.findIndex(({ data, options }) => {
    bytes += ENTRY_HEADER_BYTES + rangeBytes(data);
    return bytes > maxBytes || !shareMessage(options, first.options);
  });
  return end === -1 ? calls.length : Math.max(1, end);
}

function shareMessage(one: CallOptions, other: CallOptions): boolean {
  return (
    one === other ||
    (one.kind === other.kind &&
      one.minIndex === other.minIndex &&
      (one.pipeline === undefined) === (other.pipeline === undefined) &&
      (one.onAppended === undefined) === (other.onAppended === undefined))
  );
}
