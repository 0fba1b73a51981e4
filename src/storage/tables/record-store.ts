import { isDeepStrictEqual } from "node:util";
import { invariant, RaftError } from "../../base/errors/errors.ts";
import type { StateMachineKind } from "../../machine/release/kinds.ts";
import type { MachineNames } from "../../machine/release/names.ts";
import type { Save, SnapshotChunk } from "../../raft/effects.ts";
import type { Batch, ConfigurationEntry } from "../../raft/entry.ts";
import type { AppliedState, GradualTable, MachineChange, PeerStore, Replacement, StoredState } from "../store.ts";
import { CHECKSUM_BYTES, storageError, superseded } from "./codec.ts";
import { planConfigurations } from "./configuration-records.ts";
import { findMeta, metaWrite } from "./layout.ts";
import {
  describeLog,
  type LogBounds,
  meets,
  planAppend,
  planCompaction,
  planReset,
  planTruncation,
  readBatches,
} from "./log-records.ts";
import {
  changeWrites,
  otherSide,
  pageOf,
  planChange,
  planSideRemoval,
  ReplacementPlan,
  recordAt,
  sideOf,
  viewOf,
} from "./machine-records.ts";
import { FORMAT, type OpenedRecords } from "./opening.ts";
import type { FrozenTable, KeyedRecord, KeyRange, Records, RecordWrite } from "./records.ts";
import { chunkAt, describeLack, describeSnapshot, lacksState, planChunk, planSnapshot } from "./snapshot-records.ts";
import { type Bounds, planSweep, SWEPT_TABLES, type SweptTable, tablesWithUnused } from "./sweeping.ts";

/** Enough for the chunks that a leader sends at once, with their checksums. */
const MAX_SCRATCH_BYTES = (1 << 20) + (1 << 10);
const NO_BYTES = new Uint8Array();

/**
 * A store whose data is records in tables. It is the base class of all stores here, which differ only in where the
 * tables are kept.
 *
 * A save is planned first: everything is read, sliced and checksummed. One commit then writes it, so that the
 * transaction only has to copy bytes.
 */
export class RecordStore implements PeerStore {
  readonly state: StoredState;
  readonly machine: GradualTable;
  readonly #records: Records;
  readonly #replaceBytes: number | undefined;
  #bounds: Bounds;
  #format: number;
  #configurations: readonly ConfigurationEntry[];
  /** The tables that may have unused records. */
  #unswept: ReadonlySet<SweptTable> = SWEPT_TABLES;
  /** The new state of the state machine that is being written. Its side must not be swept. */
  #replacement: ReplacementPlan | undefined;
  /**
   * The buffer in which a save's chunks and state machine changes are checksummed, if they fit. Every save reuses it,
   * since a commit copies what it writes. With new buffers for each save, a large snapshot would allocate hundreds of
   * megabytes, which cause page faults and garbage collection.
   */
  #scratch = NO_BYTES;
  /** The last change that was prepared, with its records in the scratch buffer. */
  #prepared: { readonly change: MachineChange; readonly writes: readonly RecordWrite[] } | undefined;
  /** The error of the first write that failed. All later writes throw it again. */
  #failure: unknown;
  #closed: Promise<void> | undefined;

  /**
   * @param opened what `openRecords` has returned for these records.
   * @param replaceBytes about how many bytes `machine.replace` writes at a time. Default 1 MiB.
   */
  constructor(records: Records, { state, bounds, format = 1 }: OpenedRecords, replaceBytes?: number) {
    this.#records = records;
    this.#replaceBytes = replaceBytes;
    this.state = state;
    this.#bounds = bounds;
    this.#format = format;
    this.#configurations = state.configurations ?? [];
    this.machine = {
      get: (key) => this.#read(() => recordAt(this.#records, sideOf(this.#bounds.machine), key)),
      page: (range) => this.#read(() => pageOf(this.#records, sideOf(this.#bounds.machine), range)),
      freeze: () => this.#freeze(),
      replace: (content, applied) => this.#replace(content, applied),
      beginReplacement: () => this.#beginReplacement(),
      prepare: (change) => this.#prepare(change),
    };
  }

  save(save: Save, change?: MachineChange): void {
    this.#write(() => {
      const { writes, bounds } = this.#plan(save, change);
      if (writes.length === 0) return;
      this.#configurations = planConfigurations(writes, this.#configurations, save);
      const swept = this.#planSweep(writes);
      this.commit([...writes, ...swept.writes]);
      this.#unswept = swept.tables;
      for (const table of tablesWithUnused(this.#bounds, bounds)) swept.tables.add(table);
      this.#bounds = bounds;
    });
  }

  sweep(): boolean {
    return this.#write(() => {
      const { writes, tables } = this.#planSweep([]);
      if (writes.length > 0) this.commit(writes);
      this.#unswept = tables;
      return tables.size > 0;
    });
  }

  /** @internal Every write passes through here. */
  protected commit(writes: readonly RecordWrite[]): void {
    this.#records.commit(writes);
  }

  read(from: number, maxBytes: number): Batch[] {
    return this.#read(() => readBatches(this.#records, this.#bounds.log, from, maxBytes));
  }

  readChunk(index: number, chunk: number): Uint8Array | undefined {
    return this.#read(() => {
      const { pointer } = this.#bounds.snapshots;
      return pointer?.info.index === index ? chunkAt(this.#records, pointer, chunk) : undefined;
    });
  }

  *readSnapshot(): Iterable<Uint8Array> {
    const { info } = this.#bounds.snapshots.pointer ?? {};
    if (info === undefined) return;
    for (let number = 0; number < info.chunks; number++) {
      const chunk = this.readChunk(info.index, number);
      invariant(chunk !== undefined, () => `the snapshot of ${info.index} was replaced while it was read`);
      yield chunk;
    }
  }

  /** @internal See `Meta.machineKinds`. */
  readMachineKinds(): readonly StateMachineKind[] | undefined {
    return this.#read(() => findMeta(this.#records, "machineKinds"));
  }

  /** @internal @throws RaftError as `save` does. */
  saveMachineKinds(kinds: readonly StateMachineKind[]): void {
    this.#write(() => this.commit([metaWrite("machineKinds", kinds)]));
  }

  /** @internal See `Meta.machineNames`. */
  readMachineNames(): MachineNames | undefined {
    return this.#read(() => findMeta(this.#records, "machineNames")) ?? undefined;
  }

  /** @internal Writes only if the names are new. @throws RaftError as `save` does. */
  saveMachineNames(names: MachineNames | undefined): void {
    if (isDeepStrictEqual(names, this.readMachineNames())) return;
    this.#write(() => this.commit([metaWrite("machineNames", names ?? null)]));
  }

  /** @internal Makes the builds that would misread this one's data refuse the store. @throws as `save` does. */
  raiseFormat(): void {
    if (this.#format >= FORMAT) return;
    this.#write(() => this.commit([metaWrite("format", FORMAT)]));
    this.#format = FORMAT;
  }

  close(): Promise<void> {
    this.#closed ??= this.#records.close();
    return this.#closed;
  }

  #freeze(): FrozenTable {
    const side = sideOf(this.#bounds.machine);
    const frozen = this.#read(() => this.#records.freeze());
    const view = this.#read(() => viewOf(this.#records, side, frozen));
    return {
      page: (range: KeyRange) => this.#read(() => view.page(range)),
      checkCount: (found) => this.#read(() => view.checkCount(found)),
      release: () => frozen.release(),
    };
  }

  #replace(content: Iterable<KeyedRecord>, applied: AppliedState): void {
    const replacement = this.#beginReplacement();
    try {
      replacement.add(content);
      replacement.finish(applied);
    } finally {
      replacement.end();
    }
  }

  #beginReplacement(): Replacement {
    const { machine } = this.#bounds;
    const commit = (writes: readonly RecordWrite[]) => this.#write(() => this.commit(writes));
    // An earlier replacement, or the state before the current one, may have left records on the other side.
    const removal = () => this.#read(() => planSideRemoval(this.#records, otherSide(sideOf(machine))));
    for (let writes = removal(); writes.length > 0; writes = removal()) commit(writes);
    const plan = new ReplacementPlan(machine, this.#replaceBytes);
    this.#replacement = plan;
    this.#unswept = new Set([...this.#unswept].filter((table) => table !== "machine"));
    const assertCurrent = () =>
      invariant(this.#replacement === plan, () => "this replacement of the state has ended, or another one has begun");
    const end = () => {
      if (this.#replacement !== plan) return;
      this.#replacement = undefined;
      this.#unswept = new Set([...this.#unswept, "machine"]);
    };
    return {
      add(records) {
        assertCurrent();
        for (const writes of plan.add(records)) commit(writes);
      },
      finish: (applied) => {
        assertCurrent();
        const { writes, pointer } = plan.finish(applied);
        invariant(pointer.side !== sideOf(this.#bounds.machine), () => "a new state was written over the current one");
        commit(writes);
        this.#bounds = { ...this.#bounds, machine: pointer };
        this.#prepared = undefined;
        end();
      },
      end,
    };
  }

  #checkUsable(): void {
    if (this.#closed !== undefined) throw new RaftError("ERR_STOPPED", "the store is closed");
  }

  #read<T>(read: () => T): T {
    this.#checkUsable();
    try {
      return read();
    } catch (error) {
      // A later incarnation reuses the pages of this one, which then look damaged.
      throw this.#records.isSuperseded?.() ? superseded() : storageError("the store cannot be read", error);
    }
  }

  #write<T>(write: () => T): T {
    this.#checkUsable();
    if (this.#failure !== undefined) throw this.#failure;
    try {
      if (this.#records.isSuperseded?.()) throw superseded();
      const result = write();
      // An incarnation that began during the write may have recovered the journal without it.
      if (this.#records.isSuperseded?.()) throw superseded();
      return result;
    } catch (error) {
      this.#failure = storageError("the store cannot be written", error, "unknown");
      throw this.#failure;
    }
  }

  /** Seals the records, and then checks the pages that they will change. Each takes about as long as the commit. */
  *#prepare(change: MachineChange): Generator<void> {
    const writes = this.#write(() => changeWrites(this.#bounds.machine, change, this.#scratchFor([], change)));
    this.#prepared = { change, writes };
    yield;
    this.#write(() => this.#records.prepare?.(writes));
  }

  #planSweep(added: readonly RecordWrite[]): ReturnType<typeof planSweep> {
    const isSafe = this.#replacement === undefined || !this.#unswept.has("machine");
    invariant(isSafe, () => "a sweep would remove the new state that is being written");
    return planSweep(this.#records, this.#unswept, this.#bounds, added);
  }

  #plan(save: Save, change: MachineChange | undefined): { writes: RecordWrite[]; bounds: Bounds } {
    const writes: RecordWrite[] = [];
    let { log, snapshots, machine } = this.#bounds;
    if (save.hardState !== undefined) writes.push(metaWrite("hardState", save.hardState));
    if (save.chunks.length > 0) this.#prepared = undefined;
    const prepared = change !== undefined && change === this.#prepared?.change ? this.#prepared.writes : undefined;
    if (change !== undefined) this.#prepared = undefined;
    let scratch = this.#scratchFor(save.chunks, change);
    for (const chunk of save.chunks) {
      snapshots = planChunk(writes, snapshots, chunk, scratch);
      scratch = scratch.subarray(sealedBytes(chunk));
    }
    if (save.snapshot !== undefined) snapshots = planSnapshot(writes, snapshots, save.snapshot);
    if (save.resetTo !== undefined) log = planReset(writes, log, save.resetTo);
    log = this.#planLog(writes, log, save);
    const snapshot = snapshots.pointer?.info;
    invariant(meets(log, snapshot), () => `${describeLog(log)} does not fit ${describeSnapshot(snapshot)}`);
    if (change !== undefined) {
      machine = planChange(writes, machine, change.applied, prepared ?? changeWrites(machine, change, scratch));
    }
    invariant(!lacksState(snapshot, machine?.applied), () => describeLack(snapshot, machine?.applied));
    return { writes, bounds: { log, snapshots, machine } };
  }

  /** The scratch buffer, large enough for these values with their checksums, but never larger than the maximum. */
  #scratchFor(chunks: readonly SnapshotChunk[], change: MachineChange | undefined): Uint8Array {
    let needed = 0;
    for (const chunk of chunks) needed += sealedBytes(chunk);
    for (const { value } of change?.records ?? []) needed += CHECKSUM_BYTES + (value?.byteLength ?? 0);
    const bytes = Math.min(MAX_SCRATCH_BYTES, needed);
    if (bytes > this.#scratch.byteLength) this.#scratch = new Uint8Array(bytes);
    return this.#scratch;
  }

  #planLog(writes: RecordWrite[], before: LogBounds, { truncateFrom, batches, compactTo }: Save): LogBounds {
    let log = before;
    const planned = [...batches];
    if (truncateFrom !== undefined && truncateFrom <= log.lastIndex) {
      const truncation = planTruncation(this.#records, writes, log, truncateFrom);
      log = truncation.log;
      if (truncation.kept !== undefined) planned.push(truncation.kept);
    }
    for (const batch of batches) log = planAppend(writes, log, batch);
    if (compactTo === undefined || compactTo < log.firstIndex) return log;
    return planCompaction(this.#records, writes, log, compactTo, planned);
  }
}

function sealedBytes({ data }: SnapshotChunk): number {
  return CHECKSUM_BYTES + data.byteLength;
}
