import type { Message } from "../proto/messages.ts";
import { isWithin, type KeyRange } from "../store/key-index.ts";

/** All changes up to a revision. With `compact_revision` there are none, because some of them were compacted. */
export type Changes = Pick<Message<"WatchResponse">, "events" | "compact_revision"> & { readonly revision: number };

/** Asks for the changes from a revision on. */
interface Question {
  readonly start_revision: number;
  /** Whether the previous values are wanted. */
  readonly prev_kv: boolean;
  /** Whether the answer is to wait until the peer has applied more. */
  readonly isNews: boolean;
}

/** Receives the changes of a range of keys. */
export interface Watcher extends KeyRange {
  /** The first revision that it has not received. */
  readonly next: number;
  /** Whether it wants the previous value with each change. */
  readonly prev_kv: boolean;
  tell(changes: Changes): void;
}

/**
 * Reads each change of a peer once, and passes it on to all watchers at the peer's port. Otherwise each watcher would read the whole history by
 * itself.
 */
export class Feed {
  readonly #read: (question: Question) => Promise<Changes | undefined>;
  /** All watchers have the changes up to this revision. */
  #revision = 0;
  #isRunning = false;
  readonly #ofKeys = new Map<string, Set<Watcher>>();
  readonly #ofRanges = new Set<Watcher>();
  /** The number of watchers that want previous values. */
  #withPrevious = 0;
  #size = 0;
  #waiting: { readonly revision: number; readonly resolve: () => void }[] = [];

  /** @param read returns changes; undefined when there was no answer in time. */
  constructor(read: (question: Question) => Promise<Changes | undefined>) {
    this.#read = read;
  }

  /** How many watchers there are. */
  get size(): number {
    return this.#size;
  }

  /** The last revision that all watchers have. */
  get revision(): number {
    return this.#revision;
  }

  /** Resolves when all watchers have the changes up to a revision. */
  async reached(revision: number): Promise<void> {
    if (!this.#isRunning || revision <= this.#revision) return;
    await new Promise<void>((resolve) => this.#waiting.push({ revision, resolve }));
  }

  has(watcher: Watcher): boolean {
    return this.#ofRanges.has(watcher) || this.#ofKeys.get(watcher.key)?.has(watcher) === true;
  }

  /**
   * Adds a watcher, unless it misses changes that the others have. It must read those from the history first.
   * @param revision one that the peer has reached.
   * @returns whether the watcher was added.
   */
  add(watcher: Watcher, revision: number): boolean {
    if (!this.#isRunning) this.#revision = revision;
    if (watcher.next <= this.#revision) return false;
    const ofKey = this.#ofKeys.get(watcher.key);
    if (watcher.range_end !== "") this.#ofRanges.add(watcher);
    else if (ofKey !== undefined) ofKey.add(watcher);
    else this.#ofKeys.set(watcher.key, new Set([watcher]));
    this.#size++;
    if (watcher.prev_kv) this.#withPrevious++;
    if (!this.#isRunning) this.#run();
    return true;
  }

  remove(watcher: Watcher): void {
    const ofKey = this.#ofKeys.get(watcher.key);
    if (!this.#ofRanges.delete(watcher) && !ofKey?.delete(watcher)) return;
    this.#size--;
    if (ofKey?.size === 0) this.#ofKeys.delete(watcher.key);
    if (watcher.prev_kv) this.#withPrevious--;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#size > 0) {
      const start_revision = this.#revision + 1;
      const prev_kv = this.#withPrevious > 0;
      let changes = await this.#read({ start_revision, prev_kv, isNews: true });
      // A watcher that wants previous values may have come while there was nothing new.
      if (changes !== undefined && !prev_kv && this.#withPrevious > 0) {
        do changes = await this.#read({ start_revision, prev_kv: true, isNews: false });
        while (changes === undefined && this.#size > 0);
      }
      if (changes === undefined) continue;
      this.#tell(changes);
      this.#resolve(this.#revision);
    }
    this.#isRunning = false;
    this.#resolve(Number.POSITIVE_INFINITY);
  }

  #resolve(reached: number): void {
    const waiting = this.#waiting;
    this.#waiting = waiting.filter(({ revision }) => revision > reached);
    for (const { revision, resolve } of waiting) if (revision <= reached) resolve();
  }

  #tell({ events, revision, compact_revision }: Changes): void {
    // After a compaction it goes on with the first revision that can still be read.
    this.#revision = compact_revision > 0 ? compact_revision - 1 : revision;
    if (compact_revision > 0) {
      const watchers = [...this.#ofRanges, ...[...this.#ofKeys.values()].flatMap((some) => [...some])];
      for (const watcher of watchers) watcher.tell({ events, revision, compact_revision });
      return;
    }
    const told = new Map<Watcher, Message<"Event">[]>();
    for (const event of events) {
      const { key = "", mod_revision = 0 } = event.kv ?? {};
      const add = (watcher: Watcher) => {
        if (mod_revision < watcher.next) return;
        const others = told.get(watcher);
        if (others === undefined) told.set(watcher, [event]);
        else others.push(event);
      };
      this.#ofKeys.get(key)?.forEach(add);
      for (const watcher of this.#ofRanges) if (isWithin(key, watcher)) add(watcher);
    }
    for (const [watcher, its] of told) watcher.tell({ events: its, revision, compact_revision });
  }
}
