import type { Catalog } from "../catalog.ts";
import type { ObjectClass } from "../object-class.ts";
import { classIn, type Effect, ROWS } from "../store/protocol.ts";
import { CachedObject } from "./cached-object.ts";
import type { Update } from "./runner.ts";

/**
 * The objects that a runner holds, and which of them the current batch has touched.
 *
 * When a batch ends, the objects beyond the budget are evicted, about the least recently used first. Those that the batch has used or
 * asked for are spared, so a call that needs more than the budget still gets all its objects.
 */
export class ObjectCache {
  readonly #catalog: Catalog;
  readonly #maxBytes: number;
  /** By name, in the order of `queuedIn`. Moving an entry on each use would take a tenth of the time of a call. */
  readonly #objects = new Map<string, CachedObject>();
  /** The objects that were used since the last batch ended. */
  #used: CachedObject[] = [];
  #batch = 1;
  #bytes = 0;

  constructor(catalog: Catalog, maxBytes: number) {
    this.#catalog = catalog;
    this.#maxBytes = maxBytes;
  }

  /** The entry of an object of a known class. A new one is not loaded. */
  use(name: string): CachedObject {
    let object = this.#objects.get(name);
    if (object?.usedIn === this.#batch) return object;
    if (object === undefined) {
      object = new CachedObject(name, this.#catalog.get(classIn(name)) as ObjectClass);
      this.#enqueue(object);
    }
    object.usedIn = this.#batch;
    this.#used.push(object);
    return object;
  }

  /** See `Runner.update`. */
  update({ changes, pages }: Update): void {
    if (changes === undefined) this.clear();
    for (const change of changes ?? []) {
      const object = this.#objects.get(change[1]);
      if (object === undefined) continue;
      if (change[0] === ROWS) object.addChange(change[2]);
      else object.discard();
      this.#charge(object);
    }
    for (const page of pages) this.use(page[0]).addPage(page);
  }

  /** Ends the open batch, and appends its changed rows. */
  seal(effects: Effect[]): void {
    for (const { name, state, inBatch, failure } of this.#used) {
      const rows = inBatch === "no" || failure !== undefined ? undefined : state?.seal();
      if (rows) effects.push([ROWS, name, rows]);
    }
  }

  /** Shows the objects that the sealed batch has merely changed as they were before it, or after it again. */
  show(side: "before" | "after"): void {
    for (const object of this.#used) if (object.inBatch === "changed") object.state?.show(side);
  }

  /** Keeps or rolls back the sealed batch. */
  settle(isCommitted: boolean, mayEvict: boolean): void {
    for (const object of this.#used) {
      const isValid =
        object.inBatch === "no" ? object.state?.isSound !== false : isCommitted ? object.keep() : object.rollBack();
      if (isValid) this.#charge(object);
      else this.#drop(object);
    }
    if (mayEvict && this.#bytes > this.#maxBytes) this.#evict();
    this.#used = [];
    this.#batch++;
  }

  clear(): void {
    for (const object of this.#objects.values()) this.#drop(object);
    this.#used = [];
  }

  #enqueue(object: CachedObject): void {
    object.queuedIn = this.#batch;
    this.#objects.set(object.name, object);
  }

  /**
   * Evicts the first objects, but moves those that were used since they were queued to the end. It evicts a tenth more
   * than necessary: finding the first entry of a Map gets slower with each one deleted before it.
   */
  #evict(): void {
    for (const object of this.#objects.values()) {
      if (this.#bytes <= 0.9 * this.#maxBytes) return;
      if (object.usedIn > object.queuedIn) {
        this.#objects.delete(object.name);
        this.#enqueue(object);
      } else if (object.usedIn !== this.#batch) this.#drop(object);
    }
  }

  #charge(object: CachedObject): void {
    const { bytes } = object;
    this.#bytes += bytes - object.charged;
    object.charged = bytes;
  }

  #drop(object: CachedObject): void {
    object.state?.close();
    this.#objects.delete(object.name);
    this.#bytes -= object.charged;
  }
}
