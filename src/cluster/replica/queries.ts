import Denque from "denque";
import { type ByteRange, EntryKind, EntryReader, packRanges, parseBatch, wholeOf } from "../../raft/entry.ts";
import { QUERY_OVERHEAD_BYTES } from "../client/protocol.ts";

/** Queries of one client that arrived together, still encoded. */
export interface QueryBatch {
  readonly client: number;
  /** The id of the first query. The others are consecutive. */
  readonly firstId: number;
  readonly count: number;
  /** See {@link packQueries}. */
  readonly packed: Uint8Array;
  /** The queries may not be answered before this entry is applied. */
  readonly minIndex: number;
}

/** Packs encoded queries into one buffer, in the same format as a batch of commands. */
export function packQueries(queries: readonly ByteRange[]): Uint8Array<ArrayBuffer> {
  return packRanges(EntryKind.command, queries);
}

/** A cursor over the queries of a batch, after the first `skipped` ones. */
export function queryReader({ packed }: QueryBatch, skipped: number): EntryReader {
  const batch = parseBatch(packed);
  return new EntryReader(batch, batch.firstIndex + skipped);
}

/** A batch of queries that is not fully answered. */
export interface WaitingQueries {
  readonly batch: QueryBatch;
  /** How many queries, from the first one on, were answered. */
  answered: number;
  /** The ids of the unanswered queries that the client has cancelled. */
  readonly cancelled: Set<number>;
  /** Whether the preparatory work for these queries is done. */
  readonly isPrepared: boolean;
}

/** Preparatory work of the state machine, and the query that waits for it. */
interface Unprepared {
  readonly work: Iterator<unknown>;
  readonly waiting: WaitingQueries;
}

/**
 * The queries waiting at a peer: first for Raft to confirm their read index, then for that index to be applied, and
 * finally for time to answer them.
 */
export class Queries {
  #nextReadId = 1;
  #bytes = 0;
  readonly #reads = new Map<number, WaitingQueries>();
  /** Queries waiting for an index to be applied, sorted by that index. */
  #released: { readonly index: number; readonly waiting: WaitingQueries }[] = [];
  /** Queries waiting for preparatory work, in order. */
  readonly #unprepared = new Denque<Unprepared>();
  /** Queries that may be answered, in order. */
  #ready = new Denque<WaitingQueries>();

  /** The approximate memory use of the waiting queries in bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether a query waits for a later entry than this one. */
  waitsBeyond(index: number): boolean {
    return (this.#released.at(-1)?.index ?? 0) > index;
  }

  /** Adds queries that need a read index. @returns the id to pass to `Raft.read`. */
  add(batch: QueryBatch): number {
    const readId = this.#nextReadId++;
    this.#reads.set(readId, this.#begin(batch));
    return readId;
  }

  /** Records that Raft has confirmed a read: it may be answered once `index` is applied. */
  release(readId: number, index: number): void {
    const waiting = this.#reads.get(readId);
    this.#reads.delete(readId);
    if (waiting !== undefined) this.#park(index, waiting);
  }

  /** Adds queries that may be answered once both `after` and their own `minIndex` are applied. */
  park(after: number, batch: QueryBatch): void {
    this.#park(after, this.#begin(batch));
  }

  /** Adds queries that may be answered at once. */
  addReady(batch: QueryBatch): void {
    this.#ready.push(this.#begin(batch));
  }

  /** Removes a read that Raft has refused. @returns its queries. */
  refuse(readId: number): QueryBatch | undefined {
    const waiting = this.#reads.get(readId);
    if (waiting === undefined) return undefined;
    this.#reads.delete(readId);
    this.#end(waiting);
    return waiting.batch;
  }

  /**
   * Cancels these queries of a client. A batch is removed once all its queries are cancelled.
   * @returns the ids of those that were still unanswered.
   */
  cancel(client: number, ids: ReadonlySet<number>): number[] {
    const cancelled: number[] = [];
    const isOver = (waiting: WaitingQueries) => {
      if (waiting.batch.client !== client || !cancelIn(waiting, ids, cancelled)) return false;
      this.#end(waiting);
      return true;
    };
    for (const [readId, waiting] of this.#reads) if (isOver(waiting)) this.#reads.delete(readId);
    this.#released = this.#released.filter(({ waiting }) => !isOver(waiting));
    this.#ready = new Denque(this.#ready.toArray().filter((waiting) => !isOver(waiting)));
    // Queries that wait for work stay: the work may be almost done, and later queries may need it as well.
    for (const { waiting } of this.#unprepared.toArray()) {
      if (waiting.batch.client === client) cancelIn(waiting, ids, cancelled);
    }
    return cancelled;
  }

  /** The first batch that may be answered when `lastApplied` is applied. It stays the first until `done` is called. */
  firstReady(lastApplied: number): WaitingQueries | undefined {
    if (this.#released.length === 0) return this.#ready.peekFront();
    const first = this.#released.findIndex(({ index }) => index > lastApplied);
    const ready = this.#released.splice(0, first < 0 ? this.#released.length : first);
    for (const { waiting } of ready) this.#ready.push(waiting);
    return this.#ready.peekFront();
  }

  /** Removes the first ready batch, once it is fully answered. */
  done(): void {
    const waiting = this.#ready.shift();
    if (waiting !== undefined) this.#end(waiting);
  }

  /** Defers a query until `work` is done. */
  defer(client: number, id: number, query: Uint8Array, work: Iterator<unknown>): void {
    const batch = { client, firstId: id, count: 1, packed: packQueries([wholeOf(query)]), minIndex: 0 };
    this.#unprepared.push({ work, waiting: this.#begin(batch, true) });
  }

  /** The work to do next; undefined if there is none. */
  get work(): Iterator<unknown> | undefined {
    return this.#unprepared.peekFront()?.work;
  }

  /** The id of the query that waits for {@link work}; 0 if there is none. */
  get workId(): number {
    return this.#unprepared.peekFront()?.waiting.batch.firstId ?? 0;
  }

  /** Marks the current work as done, which makes its query ready. */
  workDone(): void {
    const done = this.#unprepared.shift();
    if (done !== undefined) this.#ready.push(done.waiting);
  }

  #begin(batch: QueryBatch, isPrepared = false): WaitingQueries {
    this.#bytes += sizeOf(batch);
    return { batch, answered: 0, cancelled: new Set(), isPrepared };
  }

  #end({ batch }: WaitingQueries): void {
    this.#bytes -= sizeOf(batch);
  }

  #park(after: number, waiting: WaitingQueries): void {
    const index = Math.max(after, waiting.batch.minIndex);
    const before = this.#released.findLastIndex((released) => released.index <= index);
    this.#released.splice(before + 1, 0, { index, waiting });
  }
}

/**
 * Cancels the unanswered queries of a batch that are among `ids`, and appends their ids to `found`.
 * @returns whether no query of the batch is left.
 */
function cancelIn({ batch, cancelled, answered }: WaitingQueries, ids: ReadonlySet<number>, found: number[]): boolean {
  const { firstId, count } = batch;
  const isLeft = (id: number) => id >= firstId + answered && id < firstId + count && !cancelled.has(id);
  const numbers = ids.size < count ? [...ids] : Array.from({ length: count }, (_, at) => firstId + at);
  for (const id of numbers) {
    if (!isLeft(id) || !ids.has(id)) continue;
    cancelled.add(id);
    found.push(id);
  }
  return cancelled.size === count - answered;
}

function sizeOf({ packed, count }: QueryBatch): number {
  return packed.byteLength + count * QUERY_OVERHEAD_BYTES;
}
