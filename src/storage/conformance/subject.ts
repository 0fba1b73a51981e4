import assert from "node:assert/strict";
import { RaftError, type RaftErrorCode } from "../../base/errors/errors.ts";
import { EMPTY_SAVE, type Save, type SnapshotChunk } from "../../raft/effects.ts";
import {
  type Batch,
  batchPosition,
  type Configuration,
  configurationIn,
  EntryKind,
  forEachEntry,
  packEntries,
  parseBatch,
  sliceBatch,
  stampBatch,
  stampPosition,
} from "../../raft/entry.ts";
import type { TermRun } from "../../raft/log.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";
import type { AppliedState, Store, StoreOptions } from "../store.ts";

/** An isolated location for one store, initially empty. */
export interface StoreFixture {
  /** Opens or creates the store. The test has closed any store that it opened before. */
  open(options: StoreOptions): Promise<Store>;
  /** Simulates a crash and a restart: drops the open store without closing it, and opens it again. */
  reopen(options: StoreOptions): Promise<Store>;
  /** Removes the store, even if it is open. */
  destroy(): Promise<void>;
}

/** Creates fixtures that are independent of each other. */
export interface StoreFactory {
  create(): Promise<StoreFixture>;
}

/** A test. It passes when `run` resolves, and fails when `run` rejects. */
export interface ConformanceCase {
  readonly name: string;
  run(): Promise<void>;
}

/** A test that is not yet bound to a fixture. */
export interface CaseBody {
  readonly name: string;
  body(fixture: StoreFixture): Promise<void>;
}

export const NEW_STORE: StoreOptions = {
  identity: { cluster: "c1", peer: "a", store: "s1" },
  configuration: { voters: ["a", "b", "c"] },
  born: false,
};
export const EXISTING_STORE: StoreOptions = { ...NEW_STORE, born: true };

/** Generates `byteLength` bytes. Different seeds give different bytes. */
export function dataOf(seed: number, byteLength: number): Uint8Array {
  const data = new Uint8Array(byteLength);
  for (let at = 0; at < byteLength; at++) data[at] = (seed * 31 + at * 7) & 0xff;
  return data;
}

/** An entry in a form that `deepEqual` compares well. */
export interface PlainEntry {
  readonly index: number;
  readonly term: number;
  readonly time: number;
  readonly kind: EntryKind;
  readonly data: string;
}

export function plainEntries(batches: readonly Batch[]): PlainEntry[] {
  const entries: PlainEntry[] = [];
  for (const batch of batches) {
    forEachEntry(batch, batch.firstIndex, (index, kind, data) => {
      entries.push({ index, term: batch.term, time: batch.time, kind, data: Buffer.from(data).toString("latin1") });
    });
  }
  return entries;
}

/** The entry before the first one of the log. `position` is where it ends. */
interface Base {
  readonly index: number;
  readonly time: number;
  readonly position: number;
}

/**
 * A store under test, with a model of its expected content. Each save is applied to both, and `check` compares them.
 * The model's batches and chunks are copied before the store sees the originals.
 */
export class Subject {
  store: Store;
  readonly batches: Batch[];
  base: Base = { index: 0, time: 0, position: 0 };
  info: SnapshotInfo | undefined;
  applied: AppliedState | undefined;
  chunks: readonly Uint8Array[] = [];
  staged: Uint8Array[] = [];
  /**
   * The terms of all entries ever saved, also of compacted ones. After a snapshot was installed, they begin with its
   * last entry.
   */
  #terms: TermRun[];

  constructor(store: Store) {
    this.store = store;
    this.batches = copyOf(store.read(store.state.firstIndex, Number.POSITIVE_INFINITY));
    this.#terms = this.batches.map(({ firstIndex, term }) => ({ firstIndex, term }));
  }

  get lastIndex(): number {
    return this.batches.at(-1)?.lastIndex ?? this.base.index;
  }

  get lastTerm(): number {
    return this.#terms.at(-1)?.term ?? 0;
  }

  get endPosition(): number {
    const last = this.batches.at(-1);
    return last === undefined ? this.base.position : batchPosition(last) + last.bytes.byteLength;
  }

  /** Numbers chunks. By default they continue the staged ones. */
  numbered(data: readonly Uint8Array[], from = this.staged.length): SnapshotChunk[] {
    return data.map((chunk, at) => ({ number: from + at, data: chunk }));
  }

  /**
   * Describes a snapshot that consists of `chunks` and includes the entries up to `index`. The defaults are the staged
   * chunks, and the whole log.
   */
  infoOf(chunks: readonly Uint8Array[] = this.staged, index = this.lastIndex): SnapshotInfo {
    return {
      index,
      term: this.#terms.findLast((run) => run.firstIndex <= index)?.term ?? 0,
      time: this.batches.find((batch) => batch.lastIndex >= index)?.time ?? 7_000,
      configuration: { voters: ["c", "b", "a"] },
      version: 3,
      chunks: chunks.length,
      bytes: chunks.reduce((sum, chunk) => sum + chunk.byteLength, 0),
    };
  }

  /**
   * Saves batches of entries with the given data, together with `change`. All batches have the same term, by default
   * that of the last entry.
   */
  append(
    data: readonly (readonly Uint8Array[])[],
    change: Partial<Omit<Save, "batches">> & { term?: number } = {},
  ): void {
    const { term, ...rest } = change;
    const save = { ...EMPTY_SAVE, ...rest };
    this.#expectChunks(save);
    if (save.resetTo !== undefined) this.#reset(save.resetTo);
    if (save.truncateFrom !== undefined) this.#truncate(save.truncateFrom);
    const batches = data.map((items) => this.prepare(items, term ?? this.lastTerm));
    if (save.compactTo !== undefined) this.#compact(save.compactTo);
    this.store.save({ ...save, batches });
  }

  /** Saves a membership change. */
  appendConfiguration(configuration: Configuration): void {
    const data = new TextEncoder().encode(JSON.stringify(configuration));
    this.store.save({ ...EMPTY_SAVE, batches: [this.prepare([data], this.lastTerm, EntryKind.configuration)] });
  }

  /** Creates the next batch of the log and adds it to the model. */
  prepare(data: readonly Uint8Array[], term: number, kind: EntryKind = EntryKind.command): Batch {
    const at = { firstIndex: this.lastIndex + 1, term, time: 1_000 + this.lastIndex };
    const batch = stampBatch(packEntries(kind, data), at);
    stampPosition(batch, this.endPosition);
    if (term !== this.lastTerm) this.#terms.push({ firstIndex: batch.firstIndex, term });
    this.batches.push(...copyOf([batch]));
    return batch;
  }

  /**
   * Compares everything that can be read from the store with what it must contain. With `fresh`, also compares its
   * `state`.
   */
  check({ fresh }: { fresh: boolean }): void {
    const firstIndex = this.base.index + 1;
    const found = this.batches.length === 0 ? [] : this.store.read(firstIndex, Number.POSITIVE_INFINITY);
    assert.deepEqual(plainEntries(found), plainEntries(this.batches), "the entries of the log");
    assert.deepEqual([...this.store.readSnapshot()].map(textOf), this.chunks.map(textOf), "the chunks of the snapshot");
    if (!fresh) return;
    const last = this.batches.at(-1);
    const { incarnation, used, hardState, configurations, ...state } = this.store.state;
    if (configurations !== undefined) {
      const later = this.batches.filter((batch) => batch.firstIndex > (this.info?.index ?? 1));
      const expected = later.flatMap((batch) => configurationIn(batch) ?? []);
      assert.deepEqual(configurations, expected, "the configurations in the log after the snapshot");
    }
    assert.deepEqual(state, {
      configuration: this.info?.configuration ?? NEW_STORE.configuration,
      snapshot: this.info,
      applied: this.applied,
      firstIndex,
      lastIndex: this.lastIndex,
      lastTime: last?.time ?? this.base.time,
      terms: this.#terms.slice(this.#runAt(Math.max(1, this.base.index))),
      firstPosition: this.batches[0] === undefined ? this.base.position : batchPosition(this.batches[0]),
      endPosition: this.endPosition,
    });
  }

  /** Switches to the reopened store, which has lost its staged chunks. */
  reopened(store: Store): void {
    this.store = store;
    this.staged = [];
    this.check({ fresh: true });
  }

  /** Calls `sweep` until no unused records are left. @returns how many calls that took. */
  sweep(): number {
    const MOST = 100_000;
    for (let steps = 1; steps <= MOST; steps++) if (!this.store.sweep()) return steps;
    assert.fail(`still not swept after ${MOST} steps`);
  }

  #runAt(index: number): number {
    return this.#terms.findLastIndex((run) => run.firstIndex <= index);
  }

  #expectChunks({ chunks, snapshot }: Save): void {
    for (const { number, data } of chunks) {
      if (number === 0) this.staged = [];
      this.staged.push(data.slice());
    }
    if (snapshot === undefined) return;
    this.info = snapshot;
    this.chunks = this.staged;
    this.staged = [];
  }

  #reset({ index, term, time }: SnapshotInfo): void {
    this.base = { index, time, position: this.endPosition };
    this.batches.length = 0;
    this.#terms = [{ firstIndex: index, term }];
  }

  #truncate(from: number): void {
    if (from > this.lastIndex) return;
    while ((this.batches.at(-1)?.firstIndex ?? 0) >= from) this.batches.pop();
    const last = this.batches.pop();
    if (last !== undefined) this.batches.push(sliceBatch(last, last.firstIndex, from - 1));
    this.#terms = this.#terms.filter((run) => run.firstIndex < from);
  }

  #compact(to: number): void {
    for (let first = this.batches[0]; first !== undefined && first.lastIndex <= to; first = this.batches[0]) {
      const position = batchPosition(first) + first.bytes.byteLength;
      this.base = { index: first.lastIndex, time: first.time, position };
      this.batches.shift();
    }
  }
}

/** Bytes as a string with one character for each, so that a failed comparison is readable. */
export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

function copyOf(batches: readonly Batch[]): Batch[] {
  return batches.map((batch) => parseBatch(batch.bytes.slice()));
}

/** Frees the memory of these bytes, as a peer does when it no longer needs what it has received or read. */
export function free({ buffer }: Uint8Array): void {
  assert.ok(buffer instanceof ArrayBuffer);
  structuredClone(null, { transfer: [buffer] });
}

export async function begin(fixture: StoreFixture): Promise<Subject> {
  return new Subject(await fixture.open(NEW_STORE));
}

/** Crashes the store, opens it again, and checks what it contains. */
export async function crashAndCheck(fixture: StoreFixture, subject: Subject): Promise<void> {
  subject.reopened(await fixture.reopen(EXISTING_STORE));
}

/** Expects a RaftError with this code, whose message contains all of `mentions`. */
export async function assertRejects(
  attempt: Promise<unknown>,
  code: RaftErrorCode,
  ...mentions: string[]
): Promise<void> {
  await assert.rejects(attempt, (error) => {
    assert.ok(error instanceof RaftError, `expected a RaftError, got ${error}`);
    assert.equal(error.code, code);
    for (const mention of mentions) assert.ok(error.message.includes(mention), `"${error.message}" names ${mention}`);
    return true;
  });
}
