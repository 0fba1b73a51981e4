import { type Runner, timerName, type Work } from "../runner/runner.ts";
import {
  type Cursor,
  DELETE,
  type Effect,
  type KeyedTimer,
  type Needs,
  PUT_RECEIPT,
  RECEIPT,
  RENEW,
  RETRY,
  type Receipt,
  TIMER,
  type View,
} from "../store/protocol.ts";
import { isFullPage } from "../store/timers.ts";
import { BATCH_CALLS, type Call, type CallQueue } from "./call-queue.ts";
import type { StoreClient } from "./store-client.ts";
import type { TimerWatch } from "./timer-watch.ts";

/** The timeout of a prefetch. If it fails, the next cycle reads for itself. */
const TIMEOUT_MS = 1_000;

/** What a batch takes from the store, apart from objects. */
type Fetched = Pick<Work, "timers" | "dueBy" | "receipts">;

/** All timers that were due by a time, at which the calls up to `lastCall` had been made. */
interface DuePage extends Pick<Work, "timers" | "dueBy"> {
  readonly lastCall: number;
}

/** A request for what the calls up to `lastCall` need. */
export interface Request {
  readonly needs: Needs;
  readonly lastCall: number;
}

/**
 * Knows what the queued calls and the due timers need from the store, and fetches it while a commit is in flight. It
 * holds receipts and timers; objects go to the runner's cache.
 *
 * Invariant: what it holds is true of `store.version`, except for what the commit in flight changes. So an answer counts
 * only if it has that version or the commit's, and the commit's effects are removed from it afterwards.
 */
export class Prefetcher {
  /** The objects that the last batch needed and were not loaded. */
  missing: readonly Cursor[] = [];
  readonly #runner: Runner;
  readonly #store: StoreClient;
  readonly #queue: CallQueue;
  readonly #timers: TimerWatch;
  #receipts = new Map<string, Receipt | null>();
  #due: DuePage | undefined;
  /** The needs of the calls up to this number have been fetched. */
  #lastCall = 0;
  /** Whether the last batch had as many timers as one read returns. A prefetch would only find those again. */
  #hasBacklog = false;
  /** Identifies the prefetch in flight, unless its answer is no longer wanted. */
  #inFlight: object | undefined;

  constructor(runner: Runner, store: StoreClient, queue: CallQueue, timers: TimerWatch) {
    this.#runner = runner;
    this.#store = store;
    this.#queue = queue;
    this.#timers = timers;
  }

  /**
   * Up to which call the next batch can run on what was prefetched; undefined if it needs a read first. A call does not
   * overtake a timer that was due when the call was made.
   */
  coveredCalls(areTimersDue: boolean): number | undefined {
    const { first, last } = this.#queue;
    const covered = areTimersDue ? (this.#due?.lastCall ?? 0) : this.#lastCall;
    if (first === undefined || first.number > covered || this.missing.length > 0) return undefined;
    if (first.idempotency !== undefined && !this.#receipts.has(first.idempotency[0])) return undefined;
    return areTimersDue ? covered : last;
  }

  /** Whether the next batch is known to need anything from the store. */
  get hasNeeds(): boolean {
    return this.missing.length > 0 || this.#nextCalls().some(({ idempotency }) => idempotency !== undefined);
  }

  /** The objects of the calls that were queued since the last request, as far as the runner lacks them. */
  uncached(): readonly Cursor[] | Promise<readonly Cursor[]> {
    const calls = this.#nextCalls().filter((call) => call.number > this.#lastCall && !call.isBuiltin);
    return calls.length === 0 ? [] : this.#runner.uncached(calls.map(({ object }) => object));
  }

  /** What the next calls need, and is neither held nor cached. Receipts that they do not need are dropped. */
  request(uncached: readonly Cursor[], dueBy: number | undefined): Request {
    const calls = this.#nextCalls();
    const keys = calls.flatMap(({ idempotency }) => idempotency?.[0] ?? []);
    const held = this.#receipts;
    this.#receipts = new Map(keys.flatMap((key) => (held.has(key) ? [[key, held.get(key) ?? null]] : [])));
    const receipts = keys.filter((key) => !held.has(key));
    const requested = new Set(this.missing.map(([object]) => object));
    const objects = [...this.missing, ...uncached.filter(([object]) => !requested.has(object))].slice(0, BATCH_CALLS);
    return { needs: { objects, receipts, classes: this.#timers.classes, dueBy }, lastCall: calls.at(-1)?.number ?? 0 };
  }

  /** Holds the answer to a request. Its pages are the caller's to give to the runner. */
  add({ needs, lastCall }: Request, { receipts, timers }: View): void {
    for (const [at, receipt] of receipts.entries()) this.#receipts.set(needs.receipts[at] as string, receipt);
    if (needs.dueBy !== undefined) this.#due = { timers, dueBy: needs.dueBy, lastCall };
    this.#lastCall = lastCall;
    this.missing = [];
  }

  /**
   * Fetches what the calls need that were queued since the last time, unless a prefetch is in flight.
   * @param onAnswer called with the answer, if it counts. It must give the pages to the runner.
   */
  async prefetch(onAnswer: (view: View) => Promise<void>): Promise<void> {
    const isCovered = (this.#nextCalls().at(-1)?.number ?? 0) <= this.#lastCall && this.missing.length === 0;
    const hasTimers = this.#timers.dueBy === undefined || this.#due !== undefined || this.#queue.first === undefined;
    if (this.#inFlight !== undefined || this.#hasBacklog || (isCovered && hasTimers)) return;
    const token = {};
    this.#inFlight = token;
    try {
      const uncached = await this.uncached();
      if (this.#inFlight !== token) return;
      const request = this.request(uncached, this.#timers.dueBy);
      const { objects, receipts } = request.needs;
      if (objects.length + receipts.length === 0 && request.needs.dueBy === undefined) {
        this.#lastCall = request.lastCall;
        return;
      }
      const view = await this.#store.view(request.needs, { consistency: "local", timeoutMs: TIMEOUT_MS });
      if (this.#inFlight !== token || !this.#store.isOwn(view.version)) return;
      this.add(request, view);
      this.#inFlight = undefined;
      await onAnswer(view);
    } finally {
      if (this.#inFlight === token) this.#inFlight = undefined;
    }
  }

  /** What the next batch gets. Timers are handed out once. */
  take(): Fetched {
    const { timers = [], dueBy = 0 } = this.#due ?? {};
    this.#due = undefined;
    this.#hasBacklog = timers.length > 0 && isFullPage(timers);
    return { timers, dueBy, receipts: this.#receipts };
  }

  /** Removes what this executor's commit has changed. */
  committed(effects: readonly Effect[]): void {
    if (this.#receipts.size > 0) {
      for (const [op, key] of effects) if (op === PUT_RECEIPT || op === RECEIPT) this.#receipts.delete(key);
    }
    const due = this.#due;
    const timers = due && timersAfter(due, effects);
    this.#due = due && timers && { ...due, timers };
  }

  /** Forgets everything, since the store may have another version. */
  clear(): void {
    if (this.#receipts.size > 0) this.#receipts = new Map();
    this.#due = undefined;
    this.#lastCall = 0;
    this.#inFlight = undefined;
  }

  #nextCalls(): Call[] {
    return this.#queue.waiting.slice(0, BATCH_CALLS).filter(({ isSettled }) => !isSettled);
  }
}

/** The due timers after a commit; undefined if only the store can tell. */
function timersAfter({ timers, dueBy }: DuePage, effects: readonly Effect[]): readonly KeyedTimer[] | undefined {
  if (isFullPage(timers)) return undefined;
  const removed = new Set<string>();
  for (const effect of effects) {
    if (effect[0] === RETRY || effect[0] === RENEW) return undefined;
    if (effect[0] === DELETE) removed.add(effect[1]);
    if (effect[0] !== TIMER) continue;
    if ((effect[3]?.due ?? Number.POSITIVE_INFINITY) <= dueBy) return undefined;
    removed.add(timerName(effect[1], effect[2]));
  }
  return timers.filter(([object, key]) => !removed.has(object) && !removed.has(timerName(object, key)));
}
