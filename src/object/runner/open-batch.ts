import { RaftError } from "../../base/errors.ts";
import { hasSameArguments, type Idempotency } from "../idempotency.ts";
import { MAX_INTERRUPTIONS } from "../limits.ts";
import { perThread, type Scope } from "../per-thread.ts";
import {
  type Cursor,
  DELETE,
  DISCARD,
  type Effect,
  EVENT,
  type KeyedTimer,
  RECEIPT,
  RETRY,
  type Receipt,
  TIMER,
} from "../store/protocol.ts";
import { NO_CLASSES } from "../values/classes.ts";
import { serialize } from "../values/copy.ts";
import { isObject } from "../values/format.ts";
import type { CachedObject } from "./cached-object.ts";
import { type Interruptions, type Lane, siteOf } from "./interruptions.ts";
import { hasThrown } from "./invoke.ts";
import type { ObjectCache } from "./object-cache.ts";
import { type Builtin, type Invocation, type Outcome, timerName, type Work } from "./runner.ts";
import { afterFailure, successorOf } from "./timer-rules.ts";
import { Transaction, type TransactionHost } from "./transaction.ts";

/** The limits of a batch: characters of effects, number of events, and running time. Timers may use half of each. */
const BATCH_LENGTH = 256 << 10;
const BATCH_EVENTS = 1_024;
const BATCH_MS = 20;
/** With those of one more call, the assumptions of a batch fit into one request. */
const BATCH_ASSUMED = 512;
/** What an effect counts besides its text, in characters. */
const EFFECT_LENGTH = 32;
/** Probing ends after this many calls in a row that lack nothing. */
const FRUITLESS_PROBES = 8;

/** Stands for the outcome of a call that needs an object loaded, or its receipt read. */
const STALLED = Symbol("stalled");

/** The surroundings of the user's code. */
export interface Surroundings {
  /** The constructor of `replicate` gets a copy. */
  readonly argument: unknown;
  /** Monotonic time in milliseconds. */
  readonly now: () => number;
  /** Milliseconds since 1970. */
  readonly wallNow: () => number;
  /** Runs the user's code for what has this position among the timers and then the calls of a batch. */
  readonly enter?: <Result>(position: number, code: () => Result) => Result;
}

/** A batch while it runs: the transactions of its timers and calls, in order, and their effects. */
export class OpenBatch implements TransactionHost {
  readonly cache: ObjectCache;
  readonly argument: unknown;
  readonly isPeeking: boolean;
  readonly effects: Effect[] = [];
  /** See `Batch.assumed`. */
  readonly assumed: string[] = [];
  /** The running or latest call. */
  transaction = new Transaction(this);
  readonly #work: Work;
  readonly #surroundings: Surroundings;
  readonly #scope: Scope;
  readonly #interruptions: Interruptions | undefined;
  readonly #thread = perThread();
  readonly #began: number;
  /** The receipts that this batch has added. */
  readonly #receipts = new Map<string, Receipt>();
  /** The running timer or call, and its position. */
  #call: Invocation | undefined;
  #position = 0;
  #isEntered = false;
  #length = 0;
  #events = 0;
  #keys = 0;

  /** @param interruptions undefined for a batch that only peeks. */
  constructor(
    work: Work,
    cache: ObjectCache,
    scope: Scope,
    surroundings: Surroundings,
    interruptions: Interruptions | undefined,
  ) {
    this.cache = cache;
    this.argument = surroundings.argument;
    this.isPeeking = interruptions === undefined;
    this.#interruptions = interruptions;
    interruptions?.begin();
    this.#work = work;
    this.#surroundings = surroundings;
    this.#scope = scope;
    this.#began = surroundings.now();
  }

  /** Runs a prefix of the timers. @returns what the others lack. */
  runTimers(): Cursor[] {
    const { timers } = this.#work;
    /** The timers and objects that this batch has replaced or deleted. */
    const superseded = new Set<string>();
    let noted = 0;
    for (const [at, due] of timers.entries()) {
      if (at > 0 && this.#isFull(0.5)) break;
      for (; noted < this.effects.length; noted++) {
        const effect = this.effects[noted] as Effect;
        if (effect[0] === TIMER) superseded.add(timerName(effect[1], effect[2]));
        else if (effect[0] === DELETE) superseded.add(effect[1]);
      }
      if (superseded.has(due[0]) || superseded.has(timerName(due[0], due[1]))) continue;
      this.#position = at;
      if (!this.#runTimer(due)) return this.#lookAhead(timers.slice(at + 1).map(invocationOf));
    }
    return [];
  }

  /** Runs a prefix of the calls, and appends their outcomes. @returns what the others lack. */
  runCalls(outcomes: Outcome[]): Cursor[] {
    const { timers, calls } = this.#work;
    for (const call of calls) {
      if (outcomes.length > 0 && this.#isFull(1)) break;
      this.#position = timers.length + outcomes.length;
      const outcome = call.idempotency === undefined ? this.#run(call) : this.#runOnce(call, call.idempotency);
      if (outcome === STALLED) return this.isPeeking ? [] : this.#lookAhead(calls.slice(outcomes.length + 1));
      outcomes.push(outcome);
    }
    return [];
  }

  newKey(): string {
    return `${this.#work.id}.${(++this.#keys).toString(36)}`;
  }

  enter<Result>(code: () => Result): Result {
    if (this.#isEntered) return code();
    const { enter } = this.#surroundings;
    this.#isEntered = true;
    this.#thread.scope = this.#scope;
    try {
      return enter === undefined ? code() : enter(this.#position, code);
    } finally {
      this.#thread.scope = undefined;
      this.#isEntered = false;
    }
  }

  assumeAbsent(object: CachedObject): void {
    const site = siteOf(this.#call as Invocation, this.transaction.reach, object.name);
    if (!this.#interruptions?.madeUp(this.#lane).has(site)) return;
    object.clear();
    object.inBatch = "replaced";
    this.assumed.push(object.name);
  }

  addEffects(effects: readonly Effect[]): void {
    for (const effect of effects) {
      this.effects.push(effect);
      this.#length += EFFECT_LENGTH + textLengthOf(effect);
      if (effect[0] === EVENT) this.#events++;
    }
  }

  get #lane(): Lane {
    return this.#position < this.#work.timers.length ? "timers" : "calls";
  }

  #isFull(share: number): boolean {
    if (this.assumed.length >= share * BATCH_ASSUMED) return true;
    if (this.#length >= share * BATCH_LENGTH || this.#events >= share * BATCH_EVENTS) return true;
    return this.#surroundings.now() - this.#began >= share * BATCH_MS;
  }

  /** The timer's successor is set first, so that the method can replace or cancel it. @returns false if it stalls. */
  #runTimer(due: KeyedTimer): boolean {
    const [object, key, timer] = due;
    const now = this.#surroundings.wallNow();
    const crash = this.#work.crashed.get(timerName(object, key));
    const outcome =
      crash === undefined
        ? this.#run(invocationOf(due), [TIMER, object, key, successorOf(timer, now)])
        : { thrown: crash };
    if (outcome === STALLED) return false;
    if (hasThrown(outcome)) this.addEffects([[TIMER, object, key, afterFailure(timer, outcome.thrown, now)]]);
    return true;
  }

  /** Runs a call unless its key has a receipt. A call that throws has no effect, so it gets none. */
  #runOnce(call: Invocation, idempotency: Idempotency): Outcome | typeof STALLED {
    const [key, fingerprint, retentionMs] = idempotency;
    const receipt = this.#receipts.get(key) ?? this.#work.receipts.get(key);
    if (receipt === undefined) {
      this.transaction = new Transaction(this);
      return STALLED;
    }
    const now = this.#surroundings.wallNow();
    if (receipt !== null && receipt[0] >= now) {
      if (hasSameArguments(receipt, idempotency)) return { serialized: receipt[2] };
      const message = `${call.method}(): this idempotencyKey was used by a call with other arguments, which took effect; a retry must repeat those, and another request needs its own key`;
      return { thrown: new RaftError("ERR_IDEMPOTENCY_CONFLICT", message) };
    }
    const outcome = this.#run(call);
    if (outcome === STALLED || hasThrown(outcome)) return outcome;
    const result = isObject(outcome) ? outcome.serialized : serialize(outcome, "", NO_CLASSES);
    const added: Receipt = [now + retentionMs, fingerprint, result];
    this.#receipts.set(key, added);
    this.addEffects([[RECEIPT, key, added]]);
    return outcome;
  }

  /** @param first an effect that precedes the call's own, if it succeeds. */
  #run(call: Invocation, first?: Effect): Outcome | typeof STALLED {
    const transaction = new Transaction(this);
    this.transaction = transaction;
    this.#call = call;
    try {
      const outcome = call.isBuiltin ? this.#runBuiltin(call) : transaction.call(call.object, call.method, call.given);
      if (first !== undefined) this.addEffects([first]);
      this.addEffects(transaction.effects);
      this.#length += transaction.changedLength;
      return outcome;
    } catch (thrown) {
      return transaction.missing.length > 0 ? this.#interrupted(call) : { thrown };
    }
  }

  #interrupted(call: Invocation): Outcome | typeof STALLED {
    const { name, next } = this.transaction.missing[0] as CachedObject;
    const { length: timers } = this.#work.timers;
    const lane = this.#lane;
    // Each page of a large object is progress.
    const isFirst = (this.#position === 0 || this.#position === timers) && !next;
    if (isFirst && this.#interruptions?.isHopeless(lane)) {
      const problem = `${call.method}() was interrupted ${MAX_INTERRUPTIONS} times, and needs other objects in each run`;
      return {
        thrown: new RaftError("ERR_LIMIT_EXCEEDED", `${problem}: choose them before the call, and pass their ids`),
      };
    }
    this.#interruptions?.interrupted(lane, isFirst, siteOf(call, this.transaction.firstMissingAt, name), name);
    return STALLED;
  }

  #runBuiltin({ object, method, given: [key] }: Invocation): Outcome {
    const { transaction } = this;
    switch (method as Builtin) {
      case "create":
        transaction.create(object);
        return undefined;
      case "exists":
        return transaction.use(object).exists;
      case "delete":
        return transaction.delete(object);
      case "cancel":
        transaction.effects.push([TIMER, object, key as string, null]);
        return undefined;
      case "retry":
      case "discard":
        transaction.effects.push([method === "retry" ? RETRY : DISCARD, object, key as string]);
        return undefined;
      case "position":
        return this.#work.lastEvent + this.#events;
    }
  }

  /**
   * What the stalled call and the later ones lack, so that one request loads it all. If the stalled call has reached
   * another object than its own, the later ones probably do too, and are probed: they run, and are undone.
   */
  #lookAhead(later: readonly Invocation[]): Cursor[] {
    const missing = new Set<CachedObject>(this.transaction.missing);
    let probes = this.transaction.reach > 1 && !this.#interruptions?.madeUp(this.#lane).size ? FRUITLESS_PROBES : 0;
    for (const { object: name, method, given, isBuiltin } of later) {
      this.#position++;
      if (isBuiltin && method !== "exists" && method !== "delete") continue;
      const object = this.cache.use(name);
      if (object.next !== null) missing.add(object);
      else if (probes > 0 && !isBuiltin && !this.#isFull(2)) {
        this.transaction = new Transaction(this);
        this.transaction.probe(name, method, given);
        for (const lacking of this.transaction.missing) missing.add(lacking);
        probes = this.transaction.missing.length > 0 ? FRUITLESS_PROBES : probes - 1;
      }
    }
    return Array.from(missing, ({ name, next }) => [name, next ?? ""]);
  }
}

function invocationOf([object, , { method, given }]: KeyedTimer): Invocation {
  return { object, method, given, isBuiltin: false, isRead: false, idempotency: undefined };
}

function textLengthOf(effect: Effect): number {
  if (effect[0] === EVENT) return effect[2].length;
  if (effect[0] === RECEIPT) return effect[2][2].length;
  return effect[0] === TIMER ? (effect[3]?.given.length ?? 0) : 0;
}
