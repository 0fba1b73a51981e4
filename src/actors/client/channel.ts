import type { MessagePort } from "node:worker_threads";
import type { RaftError } from "../../base/errors.ts";
import type { Applied } from "../../machine/apply.ts";
import { decodeResults } from "../../machine/codec.ts";
import {
  BATCH_HEADER_BYTES,
  type ByteRange,
  ENTRY_HEADER_BYTES,
  EntryKind,
  packRanges,
  rangeBytes,
} from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import { clearImmediate, queueMicrotask, setImmediate } from "../../timers.ts";
import { packQueries, QUERY_OVERHEAD_BYTES } from "../peer/queries.ts";
import { AppEnd } from "../shared/channel-ends.ts";
import {
  type AppliedEntry,
  type ChannelReply,
  type Consistency,
  type ErrorData,
  fromErrorData,
  type TraceStep,
} from "../shared/protocol.ts";
import { Numbered } from "./numbered.ts";
import { withoutStack } from "./without-stack.ts";

/** The most queries in one message. They are answered together, and the answers must fit into memory however large each is. */
const MAX_QUERIES_PER_MESSAGE = 64;
const MAX_QUERY_BYTES_PER_MESSAGE = 64 << 10;
/**
 * The most bytes of commands in one message, packed; a single larger command goes alone. A message becomes one batch of the log.
 * A leader that reads a longer one for a lagging follower would have to cut and copy it, since it sends that much at once.
 */
const MAX_COMMAND_BYTES_PER_MESSAGE = 256 << 10;
/**
 * The number of calls that are sent before the turn of the event loop ends. The peers write them while the app makes the next
 * ones. Fewer would mean more rounds than that gains.
 */
const ENOUGH_CALLS = 512;

/** How a peer is to treat a call. */
export interface Treatment {
  readonly kind: "propose" | Consistency;
  /** Whether this is a command of a client session. Only such a command may be sent more than once. */
  readonly inSession: boolean;
  /** Queries: the answer must reflect at least the entries up to this one. */
  readonly minIndex: number;
  /** Called when the command was appended to the leader's log. */
  readonly onAppended: ((at: { index: number; term: number }) => void) | undefined;
}

/** A query, a command or a group of commands on its way to a peer. */
export interface Call {
  readonly data: ByteRange;
  readonly options: Treatment;
  /** How many results it waits for: more than 1 only for a group. */
  readonly count: number;
  /** The number of its first command without a result, in the lane that sent it. Undefined until it is sent. */
  id: number | undefined;
}

/** The size of a call's commands, without the spaces between them. */
export function callBytes({ data, count }: Call): number {
  return rangeBytes(data) - (count - 1) * ENTRY_HEADER_BYTES;
}

function isQuery({ options }: Call): boolean {
  return options.kind !== "propose";
}

/** Owns the lanes, and is told what the peers reply. */
export interface ChannelOwner<Called extends Call> {
  /** The peer reports which peer it takes for the leader. */
  onLeader(channel: Channel<Called>, term: number, leader: PeerId | undefined): void;
  /** The peer is about to settle its first calls. It had applied the entries up to `index` before them. */
  onFirstAnswer?(index: number): void;
  /** A call has its result. For a query, `index` is the last entry that the answer reflects, and `term` is 0. */
  onSettled(call: Called, result: Applied, index: number, term: number): void;
  /** The first commands of a group have their results, those of the entries from `index` on. */
  onGroupSettled(call: Called, results: readonly Applied[], index: number, term: number): void;
  /** The peer refused the call, which had no effect. */
  onRefused(call: Called, error: RaftError): void;
  onApplied(peer: PeerId, incarnation: number, entries: readonly AppliedEntry[]): void;
  onTrace(peer: PeerId, incarnation: number, steps: readonly TraceStep[]): void;
  /** The peer's thread has ended. `unsent` calls never reached it. The outcome of `sent` calls is unknown. */
  onClosed(channel: Channel<Called>, unsent: readonly Called[], sent: readonly Called[]): void;
}

/**
 * The connection from the app's thread to one life of a peer's thread. Calls of one turn of the event loop are sent together, and
 * the peer's replies of one turn arrive as one message.
 */
export class Channel<Called extends Call = Call> {
  readonly peer: PeerId;
  readonly #end: AppEnd;
  readonly #owner: ChannelOwner<Called>;
  readonly #ring: () => void;
  /** Calls to send at the end of this turn, or sooner. */
  #unsent: Called[] = [];
  /** How many commands and queries were added since the last were sent. */
  #added = 0;
  #flushing: NodeJS.Immediate | undefined;
  /** Queries to cancel at the end of this turn, since their callers have given up. */
  #cancelled: number[] = [];
  /** Calls that were sent and not answered, by their numbers. */
  readonly #sent = new Numbered<Called>();
  /** Groups that were answered in part, by the number of their next command. */
  readonly #rests = new Map<number, Called>();
  /** The sizes of calls that the peer has not answered though their callers have given up. */
  readonly #abandoned = new Map<number, number>();
  #abandonedBytes = 0;
  /** Resolves when the peer's thread has ended and its last replies were handled. */
  readonly closed: Promise<void>;
  #resolveClosed = () => {};
  #isClosed = false;
  #hasAnswered = false;

  /**
   * @param ring wakes the peer after a message was sent.
   * @param memory that of its shortcuts, if it has any; see channel-ends.ts.
   */
  constructor(
    peer: PeerId,
    port: MessagePort,
    ring: () => void,
    owner: ChannelOwner<Called>,
    memory?: SharedArrayBuffer,
  ) {
    this.peer = peer;
    this.#ring = ring;
    this.#owner = owner;
    this.#end = new AppEnd(port, memory, (reply) => this.#onReply(reply));
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve;
    });
    port.on("close", () => this.end());
  }

  /**
   * The bytes of calls that the peer has not answered though their callers have given up. A paused peer still has them in its
   * inbox, so they must be bounded.
   */
  get abandonedBytes(): number {
    return this.#abandonedBytes;
  }

  /** The peer's thread has ended: handles its last replies, and gives up the remaining calls. */
  end(): void {
    this.#end.drain();
    this.#end.close();
    this.#onClose();
  }

  /** Sends a call at the end of this turn of the event loop, or as soon as there are enough calls. */
  add(call: Called): void {
    this.#flushing ??= setImmediate(this.#flush.bind(this));
    // V8 does not inline `push` here.
    this.#unsent[this.#unsent.length] = call;
    this.count(call.count);
  }

  /** Whether this is the latest call that was added, and not sent yet. More commands may then join it. */
  isLatest(call: Called): boolean {
    return this.#unsent.length > 0 && this.#unsent[this.#unsent.length - 1] === call;
  }

  /** Counts commands or queries that were added, or have joined the latest call. */
  count(added: number): void {
    this.#added += added;
    if (this.#added >= ENOUGH_CALLS) this.#flush();
  }

  /** The caller has given up this call. @returns whether it was sent to the peer. */
  forget(call: Called): boolean {
    const { id } = call;
    if (id !== undefined && (this.#sent.get(id) ?? this.#rests.get(id)) === call) {
      this.#take(id);
      const bytes = callBytes(call) + (isQuery(call) ? QUERY_OVERHEAD_BYTES : 0);
      this.#abandoned.set(id + call.count - 1, bytes);
      this.#abandonedBytes += bytes;
      if (isQuery(call)) this.#cancel(id);
      return true;
    }
    const place = this.#unsent.indexOf(call);
    if (place !== -1) this.#unsent.splice(place, 1);
    return false;
  }

  close(): void {
    this.#end.close();
  }

  /** Cancels a query at the end of this turn. The peer searches all its queries once for each message, so they go together. */
  #cancel(id: number): void {
    if (this.#cancelled.length === 0) setImmediate(() => this.#postCancelled());
    this.#cancelled.push(id);
  }

  #postCancelled(): void {
    this.#end.send({ kind: "cancel", ids: this.#cancelled });
    this.#cancelled = [];
  }

  #flush(): void {
    clearImmediate(this.#flushing);
    this.#flushing = undefined;
    const calls = this.#takeUnsent();
    const commands = calls.some(isQuery) ? calls.filter((call) => !isQuery(call)) : calls;
    for (let at = 0, first = commands[0]; first !== undefined; first = commands[at]) {
      at = this.#postCommands(commands, at, first);
    }
    // Queries go after the commands: in between, each would be a message of its own. Calls of one turn have no order.
    const queries = commands.length === calls.length ? [] : calls.filter(isQuery);
    for (let at = 0, first = queries[0]; first !== undefined; first = queries[at]) {
      at = this.#postQueries(queries, at, first);
    }
    this.#ring();
  }

  /** Posts one message of commands with equal options, from `at` on. @returns the position of the next command to post. */
  #postCommands(calls: readonly Called[], at: number, { options }: Call): number {
    const { inSession } = options;
    const notifyAppended = options.onAppended !== undefined;
    const firstId = this.#sent.next;
    const data: ByteRange[] = [];
    let bytes = BATCH_HEADER_BYTES;
    for (; at < calls.length; at++) {
      const call = calls[at];
      if (call === undefined || !isLike(call.options, options)) break;
      bytes += ENTRY_HEADER_BYTES + rangeBytes(call.data);
      if (bytes > MAX_COMMAND_BYTES_PER_MESSAGE && data.length > 0) break;
      call.id = this.#sent.add(call, call.count);
      data.push(call.data);
    }
    const packed = packRanges(inSession ? EntryKind.sessionCommand : EntryKind.command, data);
    this.#end.send({ kind: "propose", firstId, count: this.#sent.next - firstId, packed, notifyAppended });
    return at;
  }

  /** Posts one message of queries with equal options, from `at` on. @returns the position of the next query to post. */
  #postQueries(calls: readonly Called[], at: number, { options }: Call): number {
    const { kind, minIndex } = options;
    const firstId = this.#sent.next;
    const queries: ByteRange[] = [];
    let bytes = 0;
    const hasCapacity = () => queries.length < MAX_QUERIES_PER_MESSAGE && bytes < MAX_QUERY_BYTES_PER_MESSAGE;
    for (; at < calls.length && hasCapacity(); at++) {
      const call = calls[at];
      if (call === undefined || !isLike(call.options, options)) break;
      call.id = this.#sent.add(call);
      queries.push(call.data);
      bytes += rangeBytes(call.data);
    }
    const packed = packQueries(queries);
    this.#end.send({
      kind: "query",
      firstId,
      count: queries.length,
      packed,
      consistency: kind as Consistency,
      minIndex,
    });
    return at;
  }

  #takeUnsent(): readonly Called[] {
    const unsent = this.#unsent;
    this.#unsent = [];
    this.#added = 0;
    return unsent;
  }

  #onClose(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const unsent = this.#takeUnsent();
    const sent = [...this.#rests.values(), ...this.#sent.values()];
    this.#rests.clear();
    this.#sent.clear();
    this.#owner.onClosed(this, unsent, sent);
    this.#resolveClosed();
  }

  #onReply(reply: ChannelReply): void {
    switch (reply.kind) {
      case "leader":
        this.#owner.onLeader(this, reply.term, reply.leader);
        break;
      case "appended":
        for (let i = 0; i < reply.count; i++) {
          const call = this.#sent.get(reply.firstId + i);
          if (call !== undefined) notifyAppended(call, reply.index + i, reply.term);
        }
        break;
      case "results":
        this.#settleAll(reply.firstId, decodeResults(reply.results), reply.index, 1, reply.term);
        break;
      case "answers":
        this.#settleAll(reply.firstId, decodeResults(reply.answers, reply.isLent), reply.index, 0, 0);
        break;
      case "refused":
        this.#refuse(reply.firstId, reply.count, reply.error);
        break;
      case "applied":
        this.#owner.onApplied(this.peer, reply.incarnation, reply.entries);
        break;
      case "trace":
        this.#owner.onTrace(this.peer, reply.incarnation, reply.steps);
        break;
      default:
        reply satisfies never;
    }
  }

  /** The peer has answered a call. If its caller had given up, the call no longer counts as abandoned. */
  #clear(id: number): void {
    if (this.#abandoned.size === 0) return;
    this.#abandonedBytes -= this.#abandoned.get(id) ?? 0;
    this.#abandoned.delete(id);
  }

  /** Settles consecutive calls. @param step how much the index rises from one to the next. */
  #settleAll(firstId: number, results: readonly Applied[], index: number, step: number, term: number): void {
    if (!this.#hasAnswered) this.#owner.onFirstAnswer?.(index - step);
    this.#hasAnswered = true;
    for (let at = 0; at < results.length; ) {
      this.#clear(firstId + at);
      const call = this.#take(firstId + at);
      const count = call?.count ?? 1;
      if (call !== undefined && count > 1)
        this.#settleGroup(call, results.slice(at, at + count), firstId + at, index + at, term);
      else if (call !== undefined) this.#owner.onSettled(call, results[at] as Applied, index + at * step, term);
      at += count;
    }
  }

  #settleGroup(call: Called, results: readonly Applied[], id: number, index: number, term: number): void {
    if (results.length < call.count) {
      call.id = id + results.length;
      this.#rests.set(call.id, call);
    }
    this.#owner.onGroupSettled(call, results, index, term);
  }

  /** Removes and returns the sent call whose next result has this number. */
  #take(id: number): Called | undefined {
    const call = this.#sent.take(id) ?? this.#rests.get(id);
    if (this.#rests.size > 0) this.#rests.delete(id);
    return call;
  }

  #refuse(firstId: number, count: number, error: ErrorData): void {
    for (let id = firstId; id < firstId + count; id++) {
      this.#clear(id);
      const call = this.#take(id);
      if (call !== undefined)
        this.#owner.onRefused(
          call,
          withoutStack(() => fromErrorData(error)),
        );
    }
  }
}

/** Whether two calls may go in one message. */
function isLike(one: Treatment, other: Treatment): boolean {
  if (one === other) return true;
  const { kind, inSession, minIndex, onAppended } = one;
  return (
    kind === other.kind &&
    inSession === other.inSession &&
    minIndex === other.minIndex &&
    (onAppended === undefined) === (other.onAppended === undefined)
  );
}

/** Calls `onAppended`. If it throws, the error becomes an uncaught one, and the replies after this one are still handled. */
function notifyAppended({ options: { onAppended } }: Call, index: number, term: number): void {
  try {
    onAppended?.({ index, term });
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
