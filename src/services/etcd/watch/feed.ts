import { encode } from "../proto/protobuf.ts";
import type { Batch } from "./batch.ts";
import type { ChangeReader, Changes } from "./change-reader.ts";
import { type Interest, spanOf } from "./interest.ts";
import { LiveWatchers } from "./live-watchers.ts";
import { LongRevision } from "./long-revision.ts";

/**
 * How long a purge waits for a watcher that still needs the purged versions, in milliseconds: if it is reading, and if
 * it is congested.
 */
const GRACE_MS = { reading: 30_000, congested: 1_000 } as const;

const ALL_KEYS = { key: "\0", range_end: "\0" } as const;

/** Receives the changes of a range of keys. */
export interface Watcher {
  readonly interest: Interest;
  /**
   * The first revision that it has not received. The feed advances it, except for a live watcher with no matching
   * events.
   */
  next: number;
  /** Whether it has asked for earlier revisions, and has never been live. The feed sets it. */
  readsHistory: boolean;
  /** Whether its client must read before it gets more. */
  readonly isCongested: boolean;
  drained(): Promise<void>;
  /** Sends its events from the revision `next` on. */
  send(batch: Batch): void;
  sendLong(long: LongRevision): void;
  /** Cancels it, because the revision `next` was purged. */
  cancel(compacted: number, current: number): void;
}

interface Waiter {
  /** The watchers that may not have the revision yet. */
  readonly pending: Watcher[];
  readonly revision: number;
  readonly resolve: () => void;
}

/**
 * Distributes a peer's changes to all watchers at its port. A watcher is in one of three states:
 * - live: it has all changes up to {@link revision}. One loop reads each new change once for all of them.
 * - behind: a second loop reads the history, sharing each batch among all watchers that have reached its start.
 * - parked: its client is not reading. Its events stay in the history, so it uses no memory.
 */
export class Feed {
  readonly #reader: Pick<ChangeReader, "changes" | "sizes">;
  readonly #watchers = new Set<Watcher>();
  readonly #live = new LiveWatchers<Watcher>();
  /** Longest waiting first. */
  readonly #behind = new Set<Watcher>();
  #revision = 0;
  /** A revision that the peer has reached. */
  #current = 0;
  #isFollowing = false;
  #isCatchingUp = false;
  #waiters: Waiter[] = [];

  constructor(reader: Pick<ChangeReader, "changes" | "sizes">) {
    this.#reader = reader;
  }

  /** How many watchers there are. */
  get size(): number {
    return this.#watchers.size;
  }

  /** The last revision that all live watchers have. */
  get revision(): number {
    return this.#revision;
  }

  isLive(watcher: Watcher): boolean {
    return this.#live.all.has(watcher);
  }

  /** @param current a revision that the peer has reached. */
  add(watcher: Watcher, current: number): void {
    this.#current = Math.max(this.#current, current);
    this.#watchers.add(watcher);
    watcher.readsHistory = watcher.next <= current;
    this.#place(watcher);
  }

  remove(watcher: Watcher): void {
    this.#watchers.delete(watcher);
    this.#live.delete(watcher);
    this.#behind.delete(watcher);
  }

  /** Resolves when each of these watchers has all changes up to a revision, or was removed. */
  reached(pending: Watcher[], revision: number): Promise<void> {
    return new Promise((resolve) => {
      const waiter = { pending, revision, resolve };
      if (!this.#isOver(waiter)) this.#waiters.push(waiter);
    });
  }

  /** To be called after watchers were removed, for {@link reached}. */
  settle(): void {
    if (this.#waiters.length > 0) this.#waiters = this.#waiters.filter((waiter) => !this.#isOver(waiter));
  }

  /**
   * Whether the purge of a compaction must wait for a watcher. An event also needs the preceding revision, for its
   * previous value.
   */
  needs(compacted: number, waitedMs: number): boolean {
    if (waitedMs >= GRACE_MS.reading) return false;
    for (const watcher of this.#watchers) {
      if (this.#nextOf(watcher) <= compacted && (waitedMs < GRACE_MS.congested || !watcher.isCongested)) return true;
    }
    return false;
  }

  #nextOf(watcher: Watcher): number {
    return this.isLive(watcher) ? Math.max(watcher.next, this.#revision + 1) : watcher.next;
  }

  #isOver({ pending, revision, resolve }: Waiter): boolean {
    for (let last = pending.at(-1); last !== undefined; last = pending.at(-1)) {
      if (this.#watchers.has(last) && this.#nextOf(last) <= revision) return false;
      pending.pop();
    }
    resolve();
    return true;
  }

  /** Assigns an unassigned watcher to its state. */
  #place(watcher: Watcher): void {
    if (!this.#watchers.has(watcher)) return;
    if (!this.#isFollowing) this.#revision = this.#current;
    if (watcher.next > this.#revision) {
      watcher.readsHistory = false;
      this.#live.add(watcher);
      if (!this.#isFollowing) this.#follow();
    } else if (watcher.isCongested) watcher.drained().then(() => this.#place(watcher));
    else {
      this.#behind.add(watcher);
      if (!this.#isCatchingUp) this.#catchUp();
    }
  }

  async #read(...request: Parameters<ChangeReader["changes"]>): Promise<Changes | undefined> {
    const changes = await this.#reader.changes(...request);
    this.#current = Math.max(this.#current, changes?.current ?? 0);
    return changes;
  }

  /** The loop of the live watchers. */
  async #follow(): Promise<void> {
    this.#isFollowing = true;
    for (let minIndex = 0; this.#live.all.size > 0;) {
      const start_revision = this.#revision + 1;
      const { prev_kv } = this.#live;
      const changes = await this.#read({ ...ALL_KEYS, start_revision, prev_kv }, minIndex);
      // A watcher that wants previous values may have been added during the read.
      if (changes === undefined || (this.#live.prev_kv && !prev_kv)) continue;
      const { batch, isLong, compacted, current, index } = changes;
      const isOrdinary = !isLong && compacted === 0;
      this.#revision = isOrdinary ? batch.revision : current;
      minIndex = this.#revision === current ? index + 1 : 0;
      // Anything but an ordinary batch is handled by the catch-up loop.
      for (const watcher of isOrdinary ? this.#live.of(batch) : [...this.#live.all]) {
        if (!this.isLive(watcher)) continue;
        watcher.next = Math.max(watcher.next, start_revision);
        if (isOrdinary && offer(batch, watcher)) continue;
        this.#live.delete(watcher);
        this.#place(watcher);
      }
      this.settle();
    }
    this.#isFollowing = false;
  }

  /**
   * The catch-up loop, for watchers that are behind. Alternate batches serve the earliest watcher, which picks up the
   * others on its way, so all catch up in one pass. The batches in between serve the longest-waiting watcher, so that
   * early ones cannot starve the rest.
   */
  async #catchUp(): Promise<void> {
    this.#isCatchingUp = true;
    // Let watchers that fall behind together start together.
    await Promise.resolve();
    for (let round = 0; this.#behind.size > 0; round++) {
      const all = [...this.#behind];
      const { next } = round % 2 === 0 ? all.reduce(earlier) : (all[0] as Watcher);
      const group = all.filter((watcher) => watcher.next >= next);
      await this.#advance(group, next);
      this.settle();
    }
    this.#isCatchingUp = false;
  }

  /** Reads one batch from `start_revision`, for watchers that are at or after it. */
  async #advance(group: readonly Watcher[], start_revision: number): Promise<void> {
    const changes = await this.#read({ ...spanOf(group.map(({ interest }) => interest)), start_revision });
    if (changes === undefined) return;
    const { batch, isLong, compacted, current } = changes;
    if (compacted > 0) {
      for (const watcher of group)
        if (watcher.next <= batch.revision && this.#behind.has(watcher)) watcher.cancel(compacted, current);
    } else if (isLong) {
      await this.#advanceLong(
        group.filter(({ next }) => next === start_revision),
        start_revision,
      );
    } else {
      for (const watcher of group) {
        if (watcher.next > batch.revision || !this.#behind.delete(watcher)) continue;
        if (offer(batch, watcher)) watcher.next = batch.revision + 1;
        this.#place(watcher);
      }
    }
  }

  async #advanceLong(group: readonly Watcher[], revision: number): Promise<void> {
    const interests = group.map(({ interest }) => interest);
    const long = new LongRevision(revision, interests);
    let request: Uint8Array = encode("EventsRequest", { watch: { ...spanOf(interests), start_revision: revision } });
    while (request.length > 0) {
      const sizes = await this.#reader.sizes(request);
      if (sizes === "purged" || !group.some((watcher) => this.#behind.has(watcher))) return;
      if (sizes === undefined) continue;
      long.add(sizes.events);
      request = sizes.next;
    }
    for (const watcher of group) {
      if (!this.#behind.delete(watcher)) continue;
      // Send even to a congested watcher: the response uses no memory until it is read.
      watcher.sendLong(long);
      watcher.next = revision + 1;
      this.#place(watcher);
    }
  }
}

/** Sends a watcher its events from a batch. @returns false if there are some, and it cannot accept them now. */
function offer(batch: Batch, watcher: Watcher): boolean {
  if (watcher.isCongested) return !batch.concerns(watcher.interest);
  watcher.send(batch);
  return true;
}

function earlier(one: Watcher, other: Watcher): Watcher {
  return other.next < one.next ? other : one;
}
