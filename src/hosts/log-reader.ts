import { backoff } from "../base/backoff.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { invariant, RaftError } from "../base/errors.ts";
import type { Message } from "../etcd/proto/messages.ts";
import { is } from "./etcd.ts";
import { decodeJson, type Manifest } from "./layout.ts";
import { type KeyValue, type Outline, type PrefixClient, Replaced, readBatches, readOutline } from "./stored-log.ts";

/** How long the watched member may lag behind a known revision before another is watched, in milliseconds. */
const MAX_LAG_MS = 2_000;
/** The initial and maximum delay before an interrupted watch is restarted, in milliseconds. It doubles each time. */
const RETRY_MS = [50, 2_000] as const;

/** A put of the head or the guard. It identifies a history, since both values name a host. */
interface Seen {
  readonly revision: number;
  readonly value: string;
}

export interface LogReaderOptions extends PrefixClient {
  readonly clock: Clock;
  /** Receives the guards, manifests and batches in order. Must be synchronous. */
  readonly onPut: (kv: KeyValue) => void;
  /** Receives a host's key, after the batches that precede it. Updates are missed while there is no watch. */
  readonly onHost: (kv: KeyValue) => void;
  /** Receives the current guard before reading batches whose own guards were missed. May throw. */
  readonly onGap: (guard: KeyValue) => void;
  /** The index of the last command that was applied. */
  readonly lastApplied: () => number;
  /** The log cannot be followed any further: this host must reload from the snapshot. */
  readonly onLost: (error: unknown) => void;
}

/**
 * Reads a log in revision order, delivering each put exactly once.
 *
 * A watch resumes after the last put that was read, on any member. If etcd was restored from a backup during the
 * interruption, the history may have diverged. So the head and the guard are verified before any event of a new watch
 * is used.
 *
 * If the history was compacted, as happens whenever the log is idle for long, the missed puts are read from the current
 * keys.
 */
export class LogReader {
  readonly #options: LogReaderOptions;
  /** The revision of the last put that was read in order. */
  #revision = 0;
  /** All batches up to this one were read. It may be ahead of the watch: see `put`. */
  #head = seenOf(undefined);
  #guard = seenOf(undefined);
  #manifest = seenOf(undefined);
  #endWatch = () => {};
  #retries = 0;
  #isOver = false;
  /** The latest revision that is known to exist. */
  #expected = 0;
  /** The revision up to which the watch has delivered. This host's own batches are read without it, and do not count. */
  #watched = 0;
  #isLagWatched = false;
  #isCatchingUp = false;
  /** Whether nothing has arrived since the watch switched to another member. */
  #hasLagged = false;
  /** When a watch last delivered a response. */
  #receivedAt = Number.NEGATIVE_INFINITY;

  constructor(options: LogReaderOptions) {
    this.#options = options;
  }

  /** All batches up to this revision were read. */
  get revision(): number {
    return Math.max(this.#revision, this.#head.revision);
  }

  /** The revision of the last batch that was read. */
  get head(): number {
    return this.#head.revision;
  }

  /**
   * This host has appended a batch, and `previous` was the value of `head` before it. If that names the last batch
   * read, the new one is delivered without waiting for the watch. No guard can lie between the two, or the put would
   * have failed.
   */
  put(batch: KeyValue, previous: KeyValue | undefined): void {
    if (this.#isOver) return;
    this.expect(batch.mod_revision);
    // After a backup was restored, another batch may have the same revision.
    if (!isSame(this.#head, previous)) return;
    try {
      this.#take(batch);
    } catch (error) {
      this.#lose(error);
    }
  }

  /**
   * Reads the batches after the outline's snapshot, and then follows the log.
   * @throws Replaced, before anything was delivered.
   */
  async begin(outline: Outline): Promise<void> {
    invariant(this.revision === 0, () => `a reader begins although it has read up to revision ${this.revision}`);
    const batches = await readBatches(this.#options, outline, this.#manifestOf(outline)?.generation ?? 0);
    for (const batch of batches) this.#take(batch);
    this.#head = seenOf(outline.head);
    this.#guard = seenOf(outline.guard);
    this.#manifest = seenOf(outline.manifest);
    this.#revision = Math.max(this.#head.revision, this.#guard.revision, this.#manifest.revision);
    this.#watch(outline.revision);
  }

  /** The log has a put with this revision. If the watch does not deliver it soon, another member is watched. */
  expect(revision: number): void {
    this.#expected = Math.max(this.#expected, revision);
    if (this.#isLagWatched || this.#watched >= revision) return;
    this.#isLagWatched = true;
    const { clock, requests } = this.#options;
    const before = this.#expected;
    void sleep(clock, MAX_LAG_MS).then(() => {
      this.#isLagWatched = false;
      if (this.#isOver || this.#watched >= this.#expected) return;
      if (this.#watched < before && !this.#isCatchingUp && clock.now() - this.#receivedAt >= MAX_LAG_MS) {
        requests.etcd.nextMember();
        this.#endWatch();
        // Over a slow link, every watch response may exceed the lag limit, so fall back to paged reads.
        if (this.#hasLagged) this.#catchUp().catch((error) => this.#lose(error));
        else this.#watch(this.#revision);
        this.#hasLagged = true;
      }
      this.expect(this.#expected);
    });
  }

  /** A linearizable read returned a head older than a batch that was already read. */
  restored(): void {
    this.#lose(restored());
  }

  end(): void {
    this.#isOver = true;
    this.#endWatch();
  }

  #lose(error: unknown): void {
    if (this.#isOver) return;
    this.end();
    this.#options.onLost(error);
  }

  /** @param after a revision up to which everything was read. */
  #watch(after: number): void {
    if (this.#isOver) return;
    this.#watched = Math.max(this.#watched, after);
    const { requests, layout, clock } = this.#options;
    /** Responses buffered until the history has been verified. Undefined afterwards. */
    let early: Message<"WatchResponse">[] | undefined = [];
    let isCurrent = true;
    const end = () => {
      isCurrent = false;
      endWatch();
    };
    const catchUp = () => {
      if (!isCurrent) return;
      end();
      this.#catchUp().catch((error) => this.#lose(error));
    };
    const check = async () => {
      if (!(await this.#isSameHistory(after))) return catchUp();
      this.#retries = 0;
      for (const response of early ?? []) if (isCurrent) this.#read(response);
      early = undefined;
    };
    const endWatch = requests.etcd.watch(
      { ...layout.watched, start_revision: after + 1, filters: ["NODELETE"] },
      {
        onResponse: (response) => {
          if (response.compact_revision > 0) catchUp();
          else if (response.created) check().catch((error) => isCurrent && this.#lose(error));
          else if (early !== undefined) early.push(response);
          else this.#read(response);
        },
        onEnd: () => {
          isCurrent = false;
          requests.etcd.nextMember();
          void sleep(clock, backoff(RETRY_MS, this.#retries++)).then(
            () => this.#endWatch === end && !this.#isCatchingUp && this.#watch(this.#revision),
          );
        },
      },
    );
    this.#endWatch = end;
  }

  #read({ events }: Message<"WatchResponse">): void {
    const { layout, onHost, clock } = this.#options;
    this.#receivedAt = clock.now();
    this.#hasLagged = false;
    try {
      for (const { kv } of events) {
        this.#watched = Math.max(this.#watched, kv?.mod_revision ?? 0);
        if (kv === undefined || kv.mod_revision <= this.#revision || this.#isOver) continue;
        if (kv.key.startsWith(layout.hosts.key)) onHost(kv);
        else if (kv.key.startsWith(layout.log.key)) this.#takeNext(kv);
      }
    } catch (error) {
      this.#lose(error);
    }
  }

  #takeNext(kv: KeyValue): void {
    invariant(kv.mod_revision > this.#revision, () => "a put of the log is read twice, or out of order");
    this.#revision = kv.mod_revision;
    this.#take(kv);
  }

  #take(kv: KeyValue): void {
    const { layout, onPut } = this.#options;
    if (kv.key === layout.guard) this.#guard = seenOf(kv);
    else if (kv.key === layout.manifest) this.#manifest = seenOf(kv);
    else if (kv.mod_revision <= this.#head.revision) return;
    else this.#head = { revision: kv.mod_revision, value: kv.key };
    onPut(kv);
  }

  /**
   * Whether etcd's history contains what was read, at least up to `after`. False if it was compacted.
   * @throws RaftError `ERR_STORAGE_LOST` if it has diverged; EtcdError.
   */
  async #isSameHistory(after: number): Promise<boolean> {
    const { requests, layout } = this.#options;
    const [head, guard] = [this.#head, this.#guard];
    const revision = Math.max(after, this.revision);
    const read = async (key: string) => (await requests.call("Range", { key, revision })).kvs[0];
    try {
      const found = await Promise.all([read(layout.head), read(layout.guard)]);
      if (isSame(head, found[0]) && isSame(guard, found[1])) return true;
    } catch (error) {
      if (is(error, "compacted")) return false;
      if (!is(error, "futureRevision")) throw error;
    }
    throw restored();
  }

  /**
   * Reads what was missed from the current keys, and watches from there. @throws RaftError if the replica must reload.
   */
  async #catchUp(): Promise<void> {
    const { onGap } = this.#options;
    this.#isCatchingUp = true;
    for (;;) {
      const head = this.#head;
      const lastApplied = this.#options.lastApplied();
      const outline = await readOutline(this.#options);
      const { guard, manifest } = outline;
      if (guard === undefined || guard.mod_revision < this.#guard.revision) throw restored();
      onGap(guard);
      const { generation = 0, index = 0 } = this.#manifestOf(outline) ?? {};
      try {
        const batches = isSame(head, outline.head)
          ? []
          : await this.#readAfter(head, outline, generation, index > lastApplied);
        const puts = [...batches, guard, ...(manifest === undefined ? [] : [manifest])];
        if (puts.some((kv) => this.#wasSkipped(kv))) throw restored();
        for (const kv of puts.sort((one, other) => one.mod_revision - other.mod_revision)) {
          if (kv.mod_revision > this.#revision && !this.#isOver) this.#takeNext(kv);
        }
        this.#isCatchingUp = false;
        this.#watch(outline.revision);
        return;
      } catch (error) {
        if (!(error instanceof Replaced)) throw error;
      }
    }
  }

  /** Whether a put is unknown although the log was read past it, which means that the history has diverged. */
  #wasSkipped(kv: KeyValue): boolean {
    const { guard, manifest } = this.#options.layout;
    if (kv.mod_revision > this.#revision) return false;
    if (kv.key === guard) return !isSame(this.#guard, kv);
    if (kv.key === manifest) return !isSame(this.#manifest, kv);
    return kv.mod_revision > this.#head.revision;
  }

  /** The batches after `head`, provided that it belongs to the outline's history. */
  async #readAfter(head: Seen, outline: Outline, generation: number, isSnapshotAhead: boolean): Promise<KeyValue[]> {
    if (seenOf(outline.head).revision <= head.revision) throw restored();
    if (isSnapshotAhead) throw fellBehind();
    const isDeleted = head.revision < generation;
    const batches = await readBatches(this.#options, outline, generation, isDeleted ? 0 : head.revision - 1);
    // If the last batch read was deleted, the snapshot has the same index. Only the guard or the manifest can prove
    // that it has the same history.
    if (isDeleted) {
      if (!isSame(this.#guard, outline.guard) && !isSame(this.#manifest, outline.manifest)) throw fellBehind();
    } else if (head.revision > 0 && (batches[0]?.key !== head.value || batches[0].mod_revision !== head.revision)) {
      throw restored();
    }
    return batches;
  }

  #manifestOf({ manifest }: Outline): Manifest | undefined {
    return manifest && decodeJson<Manifest>(manifest.key, manifest.value);
  }
}

/** The error that makes a host reload everything into a new replica. */
export function restored(): RaftError {
  return new RaftError(
    "ERR_STORAGE_LOST",
    "etcd no longer has log entries that this host has read: it was restored from a backup",
  );
}

function fellBehind(): RaftError {
  return new RaftError("ERR_COMPACTED", "a snapshot has replaced a part of the log that this host has not read");
}

function seenOf(kv: KeyValue | undefined): Seen {
  if (kv === undefined) return { revision: 0, value: "" };
  return { revision: kv.mod_revision, value: Buffer.from(kv.value).toString("latin1") };
}

function isSame(seen: Seen, kv: KeyValue | undefined): boolean {
  const { revision, value } = seenOf(kv);
  return seen.revision === revision && seen.value === value;
}
