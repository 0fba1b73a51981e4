import { eachAfter } from "../../base/each-after.ts";
import { RaftError, type Warn } from "../../base/errors/errors.ts";
import { warnOnce } from "../../base/errors/warn-once.ts";
import { mergeChanges } from "../../base/merge-changes.ts";
import { type SortedKeys, sortedKeysOf } from "../../base/sorted-keys.ts";
import { type Entry, migrationEntry, resetReadings, runAsCommand } from "../../machine/clock/command-clock.ts";
import { decodeWithin, pack, packTransient } from "../../machine/codec/codec.ts";
import { joinRows, RowFinder, type RowPlace } from "../../machine/codec/rows.ts";
import { checkDeclarations, contractWarning, storedVersionOf } from "../../machine/contract/declarations.ts";
import { isThenable, refusePromise } from "../../machine/contract/promises.ts";
import { KindCheck } from "../../machine/contract/snapshots.ts";
import { MARK, recordsUnder, SESSION, STATE, stateRecords } from "../../machine/durable-content.ts";
import { BORROWS_BYTES, IMPORT_SNAPSHOT, type SnapshotImport, type StateRecord } from "../../machine/offers.ts";
import { AFTER_ALL_KEYS, Overlay } from "../../machine/overlay.ts";
import { type Declaration, declarationOf } from "../../machine/release/versions.ts";
import type { SessionChange, Sessions } from "../../machine/sessions.ts";
import { isStackOverflow } from "../../machine/stack-overflow.ts";
import type { ApplyContext, DurableStateMachine, StateReader, StateWriter } from "../../machine/state-machine.ts";
import { applierOf, SWEEP_TIMER, type SweepTimer, sweepTimerOf } from "../../machine/sweeps.ts";
import type { AppliedState, GradualTable, MachineChange } from "../../storage/store.ts";
import { corrupt } from "../../storage/tables/codec.ts";
import type { FrozenTable, KeyedRecord, KeyRange } from "../../storage/tables/records.ts";
import { Method } from "../threads/machine-calls.ts";

/** A state that is being built from the chunks of a snapshot. */
export interface StateRestoration {
  /** Adds the next chunk, without the sessions. @throws Error if it does not belong to such a state. */
  add(chunk: Uint8Array): void;
  /** Switches to the new state and its sessions. @throws Error if part of the state is missing. */
  finish(sessions: Sessions): void;
  /** Discards the new state, unless it was finished. Not needed for an in-memory state. */
  end?(): void;
}

/**
 * A durable state machine together with its state, so that a peer can treat it much like an in-memory one.
 *
 * Invariant: once a read of the store has failed, nothing that the state machine has computed is stored, copied or sent.
 * It may have caught the error, and would then differ from the other replicas.
 */
export class DurableState {
  readonly declaration: Declaration;
  readonly version: number;
  readonly #machine: DurableStateMachine;
  readonly #table: GradualTable;
  readonly #overlay: Overlay;
  #frozen: FrozenTable | undefined;
  /** The first error that the store threw while the state machine ran. */
  #failure: unknown;
  #warn: Warn = () => {};

  /** @param table the state machine's table in the peer's store. */
  constructor(machine: DurableStateMachine, table: GradualTable) {
    this.declaration = declarationOf(machine);
    this.#machine = machine;
    this.version = storedVersionOf(machine);
    this.#table = table;
    this.#overlay = new Overlay(
      {
        get: (key) => this.#read(() => table.get(STATE + key)),
        page: (range) => this.#read(() => pageOfState(table, range)),
        onUndecodable: (key, error) => {
          // Every value that was encoded can be decoded, unless the state machine has used up the stack.
          if (isStackOverflow((error as Error).cause ?? error)) return;
          this.#failure ??= corrupt(`the record ${JSON.stringify(key)} of the state cannot be decoded`, error);
        },
      },
      this.borrowsBytes,
    );
  }

  /** Sets the receiver of warnings about the state machine, and checks its members. */
  warnTo(warn: Warn): void {
    this.#warn = warnOnce(warn);
    checkDeclarations(this.#machine, warn);
  }

  /** See {@link BORROWS_BYTES}. */
  get borrowsBytes(): boolean {
    return BORROWS_BYTES in this.#machine;
  }

  /** The approximate size of the dirty changes in bytes. */
  get dirtyBytes(): number {
    return this.#overlay.bytes;
  }

  /**
   * Throws if the store could not be read while the state machine ran. Its result may then differ from that of other peers.
   * @throws the store's error.
   */
  throwIfReadFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  apply(command: unknown, context: ApplyContext): unknown {
    const machine = applierOf(this.#machine, command);
    return this.#run(() => this.#overlay.change((state) => machine.apply(command, context, state), isSettled));
  }

  query(query: unknown): unknown {
    return this.#run(() => this.#machine.query(query, this.#overlay.reader));
  }

  get [SWEEP_TIMER](): SweepTimer | undefined {
    const timer = sweepTimerOf(this.#machine);
    return timer && (() => this.#run(() => timer(this.#overlay.reader)) as number);
  }

  /** Calls the state machine. An error from before the call is not the state machine's. */
  #run(call: () => unknown): unknown {
    this.#read(() => this.#overlay.settle());
    return call();
  }

  #read<T>(read: () => T): T {
    try {
      return read();
    } catch (error) {
      this.#failure ??= error;
      throw error;
    }
  }

  /** See `Overlay.settle`. @throws the store's error, if a read has ever failed. */
  settle(): void {
    this.#read(() => this.#overlay.settle());
    this.throwIfReadFailed();
  }

  /** Does the part of a write-back that needs no transaction. @returns false if that was done already. */
  prepareChange(): boolean {
    return this.#overlay.sort();
  }

  /** Returns the changes that are not written back yet. Call `writtenBack` when they are. */
  change(applied: AppliedState, sessions: readonly SessionChange[]): MachineChange {
    this.settle();
    const records: { key: string; value: Uint8Array | undefined }[] = [];
    const { changes } = this.#overlay;
    // A B-tree takes sorted keys several times as fast.
    for (const key of this.#overlay.sortedKeys.keys()) records.push({ key: STATE + key, value: changes.get(key) });
    for (const { id, record } of sessions) records.push({ key: SESSION + id, value: record });
    return { applied, records };
  }

  writtenBack(): void {
    this.#overlay.clear();
  }

  /** Reads the client sessions from the store. */
  *sessions(): Generator<Uint8Array> {
    for (const { value } of recordsUnder(this.#table, SESSION)) yield value;
  }

  /** Freezes the store's current state. Only one snapshot may be in use at a time; see `release`. */
  snapshot(): Iterable<Uint8Array> {
    this.release();
    const frozen = this.#table.freeze();
    this.#frozen = frozen;
    return snapshotOf(stateRecords(frozen));
  }

  /**
   * Freezes the state with its dirty changes, independently of `snapshot`. The records are in key order, so the bytes
   * do not depend on when the changes were written back.
   */
  freeze(): FrozenState {
    this.settle();
    const frozen = this.#table.freeze();
    const dirty = new Map(this.#overlay.changes);
    let sorted: SortedKeys | undefined;
    const changes = { keys: () => (sorted ??= sortedKeysOf(dirty.keys())), value: (key: string) => dirty.get(key) };
    const records = mergeChanges(stateRecords(frozen), changes, { from: "", to: AFTER_ALL_KEYS });
    return { pieces: snapshotOf(records), release: () => frozen.release() };
  }

  /** Releases the frozen state of `snapshot`. */
  release(): void {
    this.#frozen?.release();
    this.#frozen = undefined;
  }

  /** Replaces the state and the sessions with those of a snapshot. */
  restore(content: Iterable<Uint8Array>, sessions: Sessions, applied: AppliedState): void {
    this.release();
    const restoration = this.beginReplacement(applied);
    try {
      for (const chunk of content) restoration.add(chunk);
      restoration.finish(sessions);
    } finally {
      restoration.end();
    }
  }

  /** Starts writing a snapshot's state alongside the current one, which stays in use until the new one is complete. */
  beginReplacement(applied: AppliedState): Required<StateRestoration> {
    const replacement = this.#table.beginReplacement();
    const finder = new RowFinder();
    const records = new RecordReader(this.#machine);
    const kind = IMPORT_SNAPSHOT in this.#machine ? undefined : new KindCheck(true);
    return {
      add: (chunk) => {
        kind?.add(chunk);
        replacement.add(records.read(finder.add(chunk)));
      },
      finish: (sessions) => {
        kind?.end();
        finder.end();
        replacement.add(records.end());
        sessions.trackChanges("nothing");
        replacement.add(sessionRecords(sessions.takeChanges()));
        this.release();
        replacement.finish(applied);
        this.#overlay.clear();
      },
      end: () => replacement.end(),
    };
  }

  /**
   * Calls the state machine's `opened`. The state of a built-in machine, whose log has no versions, is migrated first.
   * @param onProgress called for each record that they read.
   * @param migratesInLog whether the migration is left to the entry at which the version changes.
   * @param onCall called before each of the two methods.
   * @returns whether there are changes to write back.
   * @throws RaftError `ERR_MACHINE_MODULE` if the state machine cannot migrate a state of that version; what it
   * throws; the store's error, even if the state machine has caught it.
   */
  open(
    { index, version }: Pick<AppliedState, "index" | "version">,
    onProgress = () => {},
    migratesInLog = false,
    onCall?: (method: Method) => void,
  ): boolean {
    const { canMigrate, appliesSince } = this.declaration;
    if (index > 0 && !canMigrate && version < (migratesInLog ? appliesSince : this.version)) {
      const message = `the state has version ${version}, but the state machine has version ${this.version} and no migrate method`;
      throw new RaftError("ERR_MACHINE_MODULE", message);
    }
    const isMigrated = index > 0 && version < this.version && !migratesInLog;
    if (isMigrated) this.migrate(version, this.version, undefined, onProgress, onCall);
    this.announce(index, onProgress, onCall);
    return isMigrated;
  }

  /**
   * Calls the state machine's `migrate`. @throws as `open` does.
   * @param at the entry whose time and seed it sees. Undefined if the replicas migrate at different entries.
   */
  migrate(
    from: number,
    to: number,
    at: Entry | undefined,
    onProgress: () => void,
    onCall?: (method: Method) => void,
  ): void {
    if (this.#machine.migrate !== undefined) onCall?.(Method.migrate);
    const onRead = () => {
      resetReadings();
      onProgress();
    };
    this.#read(() => this.#overlay.settle());
    this.#withReader(onRead, (reader) => {
      const migrate = (state: StateWriter) => this.#machine.migrate?.(from, { ...state, ...reader }, to);
      const result = runAsCommand(at ?? migrationEntry(to), () => this.#overlay.change(migrate, isSettled));
      refusePromise(result, "migrate");
    });
  }

  /** Calls the state machine's `opened`. @throws as `open` does. */
  announce(index: number, onProgress: () => void, onCall?: (method: Method) => void): void {
    if (this.#machine.opened !== undefined) onCall?.(Method.opened);
    this.#withReader(onProgress, (reader) => {
      if (isThenable(this.#machine.opened?.(reader, index))) this.#warn(contractWarning(UNAWAITED));
    });
  }

  #withReader(onRead: () => void, call: (reader: StateReader) => void): void {
    let isCalling = true;
    try {
      call(reporting(this.#overlay.reader, () => isCalling && onRead()));
    } finally {
      // The state machine may keep the reader.
      isCalling = false;
      this.throwIfReadFailed();
    }
  }
}

const UNAWAITED = "opened returned a promise, for which commands and queries do not wait; make it synchronous";

/** A reader that calls `onRead` for each record. */
function reporting(reader: StateReader, onRead: () => void): StateReader {
  return {
    get(key) {
      onRead();
      return reader.get(key);
    },
    entries: (range) => eachAfter(onRead, reader.entries(range)),
  };
}

/** Whether a result is not a promise, whose value could differ between peers. */
function isSettled(result: unknown): boolean {
  return !isThenable(result);
}

/** Reads a page of the state, with the keys as the state machine sees them. */
function pageOfState(table: GradualTable, { from, to, limit, reverse }: KeyRange): KeyedRecord[] {
  const records = table.page({ from: STATE + from, to: STATE + to, limit, reverse });
  return records.map(({ key, value }) => ({ key: key.slice(STATE.length), value }));
}

/**
 * Encodes a durable state as snapshot chunks. @param records in any order, with packed values. They are read lazily.
 */
export function snapshotOf(records: Iterable<KeyedRecord>): Iterable<Uint8Array> {
  function* rows(): Generator<Uint8Array> {
    yield packTransient(MARK);
    let count = 0;
    for (const { key, value } of records) {
      yield packTransient([key, value]);
      count++;
    }
    yield packTransient(count);
  }
  return joinRows(rows());
}

type Importer = DurableStateMachine & { [IMPORT_SNAPSHOT]?(): SnapshotImport };

/** Reads the records of a snapshot from its rows. */
class RecordReader {
  #hasMark = false;
  #count = 0;
  /** The number of records that the last row announces. */
  #end: number | undefined;
  readonly #machine: Importer;
  /** Set if the snapshot is one that the state machine imports. */
  #import: SnapshotImport | undefined;

  constructor(machine: Importer) {
    this.#machine = machine;
  }

  /** The values are views of the rows. @throws Error if the snapshot is not that of a durable state machine. */
  *read(rows: Iterable<RowPlace>): Generator<KeyedRecord> {
    for (const row of rows) {
      if (this.#import !== undefined) {
        yield* encodeRecords(this.#import.add(row));
        continue;
      }
      const { bytes, start, end } = row;
      const decoded = decodeWithin(bytes, start, end, true) as string | number | [key: string, value: Uint8Array];
      if (!this.#hasMark && decoded !== MARK) {
        this.#import = this.#machine[IMPORT_SNAPSHOT]?.();
        if (this.#import === undefined) throw new Error("it is not that of a durable state machine");
        yield* encodeRecords(this.#import.add(row));
      } else if (!this.#hasMark) this.#hasMark = true;
      else if (Array.isArray(decoded)) {
        this.#count++;
        yield { key: STATE + decoded[0], value: decoded[1] };
      } else if (typeof decoded === "number") this.#end = decoded;
    }
  }

  /** Must be called after the last row. @returns the remaining records. @throws Error if records are missing. */
  end(): readonly KeyedRecord[] {
    if (this.#import !== undefined) return encodeRecords(this.#import.finish());
    if (this.#end !== this.#count) throw new Error(`it ends after ${this.#count} records and is incomplete`);
    return [];
  }
}

function encodeRecords(records: readonly StateRecord[]): KeyedRecord[] {
  return records.map(([key, value]) => ({ key: STATE + key, value: pack(value) }));
}

function* sessionRecords(changes: readonly SessionChange[]): Generator<KeyedRecord> {
  for (const { id, record } of changes) if (record !== undefined) yield { key: SESSION + id, value: record };
}

/** A state that later commands do not change. */
export interface FrozenState {
  /** Its bytes. Only their concatenation counts. */
  readonly pieces: Iterable<Uint8Array>;
  /** Whether commands and queries wait for its release, so that it should be read without pauses. Default false. */
  readonly isStreamed?: boolean;
  release(): void;
}
