import { unlessThrown } from "../../../base/errors/thrown.ts";
import { parseWhole } from "../state/whole.ts";
import type { Lookups } from "./lookups.ts";
import type { ObjectCache } from "./object-cache.ts";
import { Transaction, type TransactionHost } from "./transaction.ts";
import { type Expected, wantedBy } from "./unmigrated.ts";

/** A batch loads up to this many objects that another release has written. More are left to a pass. */
const MAX_BEHIND = 1_000;
/** Up to this many objects are read while the call waits. For more it is interrupted, and one request reads them. */
const READ_AT_ONCE = 100;

/** What migrations need of their batch. */
interface Host extends TransactionHost {
  readonly cache: ObjectCache;
  /** The one in which the user's code runs. */
  transaction: Transaction;
}

/**
 * Migrates the objects that nobody has called, but that a pass, a query or a unique key needs. It never stores a migration that
 * would lock out the release which has written the object.
 */
export class BatchMigrations {
  /** How many objects `catchUp` has loaded. */
  loads = 0;
  readonly #host: Host;
  readonly #lookups: Lookups | undefined;
  /** By class, the objects that may still be behind; null if the batch cannot load them all. */
  readonly #behind = new Map<string, readonly string[] | null>();

  constructor(host: Host, lookups: Lookups | undefined) {
    this.#host = host;
    this.#lookups = lookups;
  }

  /** Loads an object in the running transaction. @returns false if it has skipped it. @throws as `Transaction.load` does. */
  load(name: string): boolean {
    if (this.#locksOut(name)) return false;
    this.#host.transaction.load(name);
    return true;
  }

  /**
   * The text of an object once it is migrated. If possible that is stored, so that a random initial value stays.
   * @param seen a whole text that the object has had. The result follows from that, even if the object has changed since.
   * @throws as `Transaction.load` does.
   */
  textOf(name: string, seen?: string): string | undefined {
    const { transaction, isReadOnly } = this.#host;
    const object = transaction.use(name);
    const isStored = !isReadOnly && (seen === undefined || seen === object.wholeText()) && this.load(name);
    return isStored ? object.wholeText() : transaction.migratedText(name, seen);
  }

  /** {@link textOf} for the items of a method's query. @throws to interrupt or fail the call. */
  textsOf(names: readonly string[]): (string | undefined)[] {
    this.#read(names);
    try {
      return names.map((name) => this.#apart(() => this.textOf(name)));
    } catch (error) {
      throw this.#host.transaction.abort(error as Error);
    }
  }

  /**
   * Loads all objects of a class that are behind; see serving/catch-up.ts. Those that the running call has used are loaded or deleted.
   * @returns false if they are unknown or too many, or one cannot be loaded.
   * @throws to interrupt the call.
   */
  catchUp(className: string, expected: Expected): boolean {
    const behind = this.#behind.getOrInsertComputed(className, () => this.#findBehind(className, expected));
    if (behind === null) return false;
    const { reached } = this.#host.transaction;
    const { used = [], others = [] } = Object.groupBy(behind, (name) => (reached.includes(name) ? "used" : "others"));
    this.#read(others);
    // The pass reports a failure.
    const isDone = others.every((name) => unlessThrown(() => this.#apart(() => this.load(name))) === true);
    this.loads += others.length;
    this.#behind.set(className, isDone ? used : null);
    return isDone;
  }

  #findBehind(className: string, expected: Expected): readonly string[] | null {
    if (this.#host.isReadOnly) return null;
    const query = { ask: "behind", class: className, wanted: wantedBy(expected) } as const;
    const answer = this.#lookups?.behind(query);
    if (answer === undefined) throw this.#host.transaction.interruptFor(query);
    return answer.written === undefined || answer.objects.length > MAX_BEHIND ? null : answer.objects;
  }

  /**
   * Interrupts the call unless all these objects are cached. Migrating only some would commit the batch and give up the commit
   * lease, and a busy release would write further ones before the next attempt.
   */
  #read(names: readonly string[]): void {
    const { cache, transaction } = this.#host;
    const uncached = names.map((name) => cache.use(name)).filter(({ next }) => next !== null);
    if (uncached.length <= READ_AT_ONCE) for (const object of uncached) this.#lookups?.load(object);
    // An object that is not usable joins those that the call lacks.
    for (const name of names) unlessThrown(() => this.#apart(() => this.#host.transaction.use(name)));
    if (transaction.isInterrupted) throw transaction.defer();
  }

  /** Runs `work` in a transaction of its own, so that its object does not count towards the limit of the running call. */
  #apart<Result>(work: () => Result): Result {
    const host = this.#host;
    const { transaction: caller } = host;
    host.transaction = new Transaction(host);
    try {
      return work();
    } finally {
      caller.missing.push(...host.transaction.missing);
      host.transaction = caller;
    }
  }

  /** Whether the object's migration is not compatible, or drops a field. Only a trial shows what `migrate` deletes. */
  #locksOut(name: string): boolean {
    const { transaction } = this.#host;
    const object = transaction.use(name);
    const { version, compatibleSince = version } = object.class;
    const text = object.isAdopted || version === 0 ? undefined : object.wholeText();
    const stored = text === undefined ? undefined : parseWhole(text);
    if (stored === undefined || stored.version >= version) return false;
    if (stored.version < compatibleSince) return true;
    const { fields } = parseWhole(transaction.migratedText(name) as string);
    return Object.keys(stored.fields).some((field) => !Object.hasOwn(fields, field));
  }
}
