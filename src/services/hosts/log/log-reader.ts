import { invariant, RaftError } from "../../../base/errors/errors.ts";
import { backoff } from "../../../base/time/backoff.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import type { Message } from "../../etcd/proto/messages.ts";
import { is } from "../connection/etcd.ts";
import { decodeJson, type Manifest } from "../layout.ts";
import {
  advance,
  hasDiverged,
  isSame,
  LOG_KEYS,
  type LogKey,
  type LogPosition,
  logKeyOf,
  type Seen,
  seenOf,
} from "./log-position.ts";
import {
  absent,
  type KeyValue,
  type LogPut,
  type Outline,
  type PrefixClient,
  Replaced,
  readBatches,
  readLog,
  readOutline,
} from "./stored-log.ts";
import { WatchQueue } from "./watch-queue.ts";

/** How long the watched member may lag behind a known revision before another is watched, in milliseconds. */
const MAX_LAG_MS = 2_000;
/** The initial and maximum delay before an interrupted watch is restarted, in milliseconds. It doubles each time. */
const RETRY_MS = [50, 2_000] as const;

const SKIPPED =
  "a watch of etcd has skipped changes, so this host reads them again. etcd before 3.4.31 and 3.5.13 does that to slow " +
  "clients: upgrade it, and check any proxy in front of it";

const UNCOUNTED =
  "this host cannot check that no batch of the log in etcd is missing: an earlier version of flotilla wrote the " +
  "snapshot, and etcd has compacted its history since. The next snapshot of this version makes the check possible";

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
  readonly warn: (message: string) => void;
}

/**
 * Reads a log in revision order, delivering each batch exactly once. No source of puts is trusted to be complete: the
 * watch, this host's own puts and the paged reads all pass through `#take`, which refuses a put after a gap.
 *
 * A watch resumes after the last put that was read, on any member. If etcd was restored from a backup during the
 * interruption, the history may have diverged. So the position is verified before any event of a new watch
 * is used.
 *
 * After a gap, or if the history was compacted, as happens whenever the log is idle for long, the missed puts are read
 * from the current keys.
 */
export class LogReader {
  readonly #options: LogReaderOptions;
  /** The revision of the last put that was read in order. */
  #revision = 0;
  /** Its head may be ahead of the watch: see `put`. */
  #position: LogPosition = { head: seenOf(undefined), guard: seenOf(undefined), manifest: seenOf(undefined) };
  #endWatch = () => {};
  #retries = 0;
  #isOver = false;
  /** The latest revision of each key that is known to exist. */
  #expected = { head: 0, guard: 0, manifest: 0 };
  /** The revision up to which the watch has delivered. This host's own batches are read without it, and do not count. */
  #watched = 0;
  #isLagWatched = false;
  #isCatchingUp = false;
  /** Whether nothing has arrived since the watch switched to another member. */
  #hasLagged = false;
  /** When a watch last delivered events. */
  #receivedAt = Number.NEGATIVE_INFINITY;

  constructor(options: LogReaderOptions) {
    this.#options = options;
  }

  /** The revision of the latest put that was read. */
  get revision(): number {
    return Math.max(this.#revision, this.head);
  }

  /** The revision of the last batch that was read. */
  get head(): number {
    return this.#position.head.revision;
  }

  /** How many batches were ever written, up to the last one that was read. */
  get batches(): number {
    return this.#position.head.version;
  }

  /**
   * This host has appended a batch, and `previous` was the value of `head` before it. If that names the last batch
   * read, the new one is delivered without waiting for the watch. No guard can lie between the two, or the put would
   * have failed.
   */
  put(batch: KeyValue, previous: KeyValue | undefined): void {
    if (this.#isOver) return;
    this.expect("head", batch.mod_revision);
    // After a backup was restored, another batch may have the same revision.
    if (!isSame(this.#position.head, previous)) return;
    try {
      this.#take({ kv: batch, batchesBefore: previous?.version ?? 0 });
    } catch (error) {
      this.#lose(error);
    }
  }

  /**
   * Reads the batches after the outline's snapshot, and then follows the log.
   * @param onRead receives those batches before any is delivered. May throw.
   * @throws Replaced, before anything was delivered.
   */
  async begin(outline: Outline, onRead?: (batches: readonly KeyValue[]) => void): Promise<void> {
    invariant(this.revision === 0, () => `a reader begins although it has read up to revision ${this.revision}`);
    const { batches, isCounted } = await readLog(this.#options, outline, this.#manifestOf(outline));
    onRead?.(batches);
    if (!isCounted) this.#options.warn(UNCOUNTED);
    const [head, guard, manifest] = [seenOf(outline.head), seenOf(outline.guard), seenOf(outline.manifest)];
    const start = batches.length === 0 ? head : { ...seenOf(undefined), version: head.version - batches.length };
    this.#position = { head: start, guard, manifest };
    if (!this.#takeCurrent(outline, batches)) throw absent("a part of the log");
    // In a prefix that was copied key by key, the head has a revision of its own.
    this.#position = { ...this.#position, head };
    this.#watch(outline.revision);
  }

  /** Reads the guard and the manifest, since no later put need reveal that the watch has skipped one. */
  async poll(): Promise<void> {
    const { requests, layout } = this.#options;
    // The next poll is the retry.
    const found = await requests.etcd.call("Range", { ...layout.guardAndManifest, keys_only: true }).catch(() => {});
    for (const kv of found?.kvs ?? []) {
      const key = logKeyOf(kv, layout);
      if (key !== "head") this.expect(key, kv.mod_revision);
    }
  }

  /** A key was put at this revision. If the watch does not deliver that soon, another member is watched. */
  expect(key: LogKey, revision: number): void {
    this.#expected[key] = Math.max(this.#expected[key], revision);
    this.#checkExpected();
    this.#watchLag();
  }

  /** Detects an expected put that the watch has passed without delivering it. */
  #checkExpected(): void {
    const isSkipped = (key: LogKey) =>
      this.#position[key].revision < this.#expected[key] && this.#expected[key] <= this.#watched;
    if (LOG_KEYS.some(isSkipped)) this.#skipped();
  }

  #skipped(): void {
    if (this.#isOver || this.#isCatchingUp) return;
    this.#options.warn(SKIPPED);
    this.#catchUp();
  }

  #watchLag(): void {
    const { head, guard, manifest } = this.#expected;
    const before = Math.max(head, guard, manifest);
    if (this.#isLagWatched || this.#watched >= before) return;
    this.#isLagWatched = true;
    const { clock, requests } = this.#options;
    void sleep(clock, MAX_LAG_MS).then(() => {
      this.#isLagWatched = false;
      if (this.#isOver) return;
      if (this.#watched < before && !this.#isCatchingUp && clock.now() - this.#receivedAt >= MAX_LAG_MS) {
        requests.etcd.nextMember();
        this.#endWatch();
        // Over a slow link, every watch response may exceed the lag limit, so fall back to paged reads.
        if (this.#hasLagged) this.#catchUp();
        else this.#watch(this.#revision);
        this.#hasLagged = true;
      }
      this.#watchLag();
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
    this.#watched = after;
    const { requests, layout, clock } = this.#options;
    /** Responses buffered until the history has been verified. Undefined afterwards. */
    let early: Message<"WatchResponse">[] | undefined = [];
    let isCurrent = true;
    const end = () => {
      isCurrent = false;
      endWatch();
    };
    const catchUp = () => {
      if (isCurrent) this.#catchUp();
    };
    const fail = (error: unknown) => isCurrent && this.#lose(error);
    const queue = new WatchQueue(layout);
    const verify = async (guard: KeyValue) => {
      const [head] = (await requests.call("Range", { key: layout.head })).kvs;
      if (!isCurrent) return;
      queue.headRead(guard, head);
      this.#read(queue.takeReady());
      this.expect("head", head?.mod_revision ?? 0);
    };
    const receive = ({ events }: Message<"WatchResponse">) => {
      if (!isCurrent || events.length === 0) return;
      this.#receivedAt = clock.now();
      this.#hasLagged = false;
      queue.add(events);
      for (const { kv } of events) if (kv?.key === layout.guard) verify(kv).catch(fail);
      this.#read(queue.takeReady());
    };
    const check = async () => {
      if (!(await this.#isSameHistory(after))) return catchUp();
      this.#retries = 0;
      for (const response of early ?? []) receive(response);
      early = undefined;
    };
    const endWatch = requests.etcd.watch(
      { ...layout.watched, start_revision: after + 1, filters: ["NODELETE"] },
      {
        onResponse: (response) => {
          if (response.compact_revision > 0) catchUp();
          else if (response.created) check().catch(fail);
          else if (early !== undefined) early.push(response);
          else receive(response);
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

  #read(puts: readonly LogPut[]): void {
    const { layout, onHost } = this.#options;
    try {
      for (const put of puts) {
        const { key, mod_revision } = put.kv;
        if (this.#isOver) return;
        this.#watched = Math.max(this.#watched, mod_revision);
        if (mod_revision <= this.#revision) continue;
        if (key === layout.head) this.#expected.head = Math.max(this.#expected.head, mod_revision);
        else if (key.startsWith(layout.hosts.key)) onHost(put.kv);
        else if (layout.isOfLog(key)) {
          if (!this.#take(put)) {
            this.#skipped();
            return;
          }
          this.#revision = mod_revision;
        }
      }
      this.#checkExpected();
    } catch (error) {
      this.#lose(error);
    }
  }

  /** Delivers a put, unless it was delivered before. @returns false if there is a gap before it; see {@link advance}. */
  #take(put: LogPut, isCurrent = false): boolean {
    const { layout, onPut } = this.#options;
    if (this.#isOver || put.kv.mod_revision <= this.#position[logKeyOf(put.kv, layout)].revision) return true;
    const next = advance(this.#position, put, layout, isCurrent);
    if (next === undefined) return false;
    this.#position = next;
    onPut(put.kv);
    return true;
  }

  /**
   * Delivers an outline's guard, manifest and last batches. These are counted back from its head, so that any missing
   * batch shows as a gap before the first.
   * @returns false if there is a gap.
   */
  #takeCurrent({ head, guard, manifest }: Outline, batches: readonly KeyValue[]): boolean {
    const { version } = seenOf(head);
    const puts = [...batches, guard, manifest].filter((kv) => kv !== undefined);
    let batchesBefore = version - batches.length;
    for (const kv of puts.sort((one, other) => one.mod_revision - other.mod_revision)) {
      if (!this.#take({ kv, batchesBefore }, true)) return false;
      this.#revision = Math.max(this.#revision, kv.mod_revision);
      if (kv !== guard && kv !== manifest) batchesBefore++;
    }
    this.#revision = Math.max(this.#revision, head?.mod_revision ?? 0);
    return this.#position.head.version >= version;
  }

  /**
   * Whether etcd's history is what was read, at least up to `after`. False if it was compacted, or has more.
   * @throws RaftError `ERR_STORAGE_LOST` if it has diverged; EtcdError.
   */
  async #isSameHistory(after: number): Promise<boolean> {
    const { requests, layout } = this.#options;
    const position = this.#position;
    const revision = Math.max(after, this.revision);
    const isUnchanged = async (key: LogKey) => {
      const [found] = (await requests.call("Range", { key: layout[key], revision })).kvs;
      if (hasDiverged(position[key], found)) throw restored();
      // This host's own batch may have overtaken a manifest.
      return key === "manifest" || isSame(position[key], found);
    };
    try {
      return (await Promise.all(LOG_KEYS.map(isUnchanged))).every(Boolean);
    } catch (error) {
      if (is(error, "compacted")) return false;
      throw is(error, "futureRevision") ? restored() : error;
    }
  }

  /** Ends the watch, reads what was missed from the current keys, and watches from there. */
  #catchUp(): void {
    this.#endWatch();
    this.#isCatchingUp = true;
    // The keys have everything that is expected by now, unless a restore has lost it.
    this.#expected = { head: 0, guard: 0, manifest: 0 };
    this.#readMissed().then(
      (revision) => {
        this.#isCatchingUp = false;
        this.#watch(revision);
      },
      (error) => (error instanceof Replaced ? this.#catchUp() : this.#lose(error)),
    );
  }

  /** @returns the revision of the keys that were read. @throws Replaced; RaftError if the replica must reload. */
  async #readMissed(): Promise<number> {
    const position = this.#position;
    const lastApplied = this.#options.lastApplied();
    const outline = await readOutline(this.#options);
    if (outline.guard !== undefined && outline.guard.mod_revision >= position.guard.revision) {
      this.#options.onGap(outline.guard);
    }
    if (LOG_KEYS.some((key) => hasDiverged(position[key], outline[key]))) throw restored();
    const { generation = 0, index = 0 } = this.#manifestOf(outline) ?? {};
    const batches = isSame(position.head, outline.head)
      ? []
      : await this.#readAfter(position.head, outline, generation, index > lastApplied);
    if (!this.#takeCurrent(outline, batches)) throw absent("a part of the log");
    return outline.revision;
  }

  /** The batches after `head`, provided that it belongs to the outline's history. */
  async #readAfter(head: Seen, outline: Outline, generation: number, isSnapshotAhead: boolean): Promise<KeyValue[]> {
    if (isSnapshotAhead) throw fellBehind();
    const isDeleted = head.revision < generation;
    const batches = await readBatches(this.#options, outline, generation, isDeleted ? 0 : head.revision - 1);
    // If the last batch read was deleted, the snapshot has the same index. Only the guard or the manifest can prove
    // that it has the same history.
    if (isDeleted) {
      if (!isSame(this.#position.guard, outline.guard) && !isSame(this.#position.manifest, outline.manifest))
        throw fellBehind();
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
