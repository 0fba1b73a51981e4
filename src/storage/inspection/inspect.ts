import { isDeepStrictEqual } from "node:util";
import { RaftError } from "../../base/errors/errors.ts";
import { readRange } from "../../base/sorted-records.ts";
import { withoutSecret } from "../../machine/release/secret.ts";
import { type Batch, batchPosition, type ConfigurationEntry, configurationIn, forEachEntry } from "../../raft/entry.ts";
import { decodeRecord, unsealBatch, unsealChunk, unsealMachineRecord } from "../tables/codec.ts";
import {
  findMeta,
  type LogPointer,
  type MachinePointer,
  type Meta,
  readMeta,
  type SnapshotPointer,
} from "../tables/layout.ts";
import { termAt } from "../tables/log-records.ts";
import { rangeOf, SIDES } from "../tables/machine-records.ts";
import { describeLaterFormat, openLog } from "../tables/opening.ts";
import type { NumberedTable, Table } from "../tables/records.ts";
import { chunkAt, describeLack, lacksState } from "../tables/snapshot-records.ts";
import type { RecordReader } from "./lmdb-reader.ts";
import { EMPTY_REPORT, type EntryReport, type ReadingDepth, type StoreReport } from "./store-report.ts";

/** How many keys are read at a time. */
const KEYS_PER_READ = 1_000;
/** How many records are read between yields. */
const PAUSE_EVERY = 256;
const MAX_PROBLEMS = 20;

export interface InspectOptions {
  readonly depth: ReadingDepth;
  /** The first and the last entry to pass to `onEntry`. Only with depth `all`. */
  readonly entries?: readonly [from: number, to: number] | undefined;
  /** Called with each of these entries, in order. */
  readonly onEntry?: (entry: EntryReport) => void;
}

/**
 * Reads a store and reports its content. With depth `all`, it reads every table record, verifies the checksums, and
 * checks that the records are consistent.
 * @yields the report so far and the fraction of the work done, from 0 to 1, giving the caller a chance to pause.
 */
export function* inspectRecords(
  records: RecordReader,
  options: InspectOptions,
): Generator<{ readonly report: StoreReport; readonly part: number }, StoreReport> {
  const inspection = new Inspection(records, options);
  // The expected total does not include the records in the journal, so the part can exceed 1.
  for (const part of inspection.run()) yield { report: inspection.report, part: Math.min(1, part) };
  return inspection.report;
}

class Inspection {
  readonly #records: RecordReader;
  readonly #options: InspectOptions;
  #report = EMPTY_REPORT;
  readonly #counts = { good: 0, bad: 0, unused: 0 };
  #total = 1;
  #read = 0;

  constructor(records: RecordReader, options: InspectOptions) {
    this.#records = records;
    this.#options = options;
  }

  get report(): StoreReport {
    return { ...this.#report, records: { ...this.#counts } };
  }

  *run(): Generator<number, void> {
    const format = this.#meta("format");
    this.#set({ format });
    const remark = describeLaterFormat(format);
    if (remark !== undefined) {
      this.#set({ remarks: [...this.#report.remarks, remark] });
      return;
    }
    const first = this.#meta("configuration");
    this.#set({
      identity: this.#meta("identity"),
      incarnation: this.#meta("incarnation"),
      hardState: this.#meta("hardState"),
      configuration: first,
    });
    const snapshot = this.#meta("snapshot");
    if (snapshot) this.#set({ snapshot: withoutSecret(snapshot.info), configuration: snapshot.info.configuration });
    const machine = this.#meta("machine");
    if (machine) this.#set({ applied: withoutSecret(machine.applied) });
    yield 0;
    const pointer = this.#meta("log");
    this.#log(snapshot);
    this.#changes();
    this.#machineKinds();
    const { log, applied } = this.#report;
    if (log !== undefined && applied !== undefined && applied.index > log.lastIndex) {
      this.#problem(
        `the machine's state includes entry ${applied.index}, but the log ends with entry ${log.lastIndex}`,
      );
    }
    if (machine !== undefined && lacksState(snapshot?.info, applied))
      this.#problem(describeLack(snapshot?.info, applied));
    yield 0;
    if (this.#options.depth === "ends") return;
    for (const table of ["log", "terms", "snapshot", "machine"] as const) this.#total += this.#records.count(table);
    if (pointer !== undefined) {
      yield* this.#walkLog(pointer);
      yield* this.#walkTerms(pointer);
    }
    if (snapshot !== undefined) yield* this.#walkSnapshot(snapshot);
    if (machine !== undefined) yield* this.#walkMachine(machine);
    try {
      const problem = this.#records.checkCount();
      if (problem !== undefined) this.#problem(problem);
    } catch (error) {
      this.#problem(error);
    }
  }

  #set(change: Partial<StoreReport>): void {
    this.#report = { ...this.#report, ...change };
  }

  /** @param file the name of the damaged file, if it is known. */
  #problem(error: unknown, file?: string): void {
    const message = error instanceof Error ? error.message : String(error);
    const text = file === undefined || message.includes(file) ? message : `${file}: ${message}`;
    const { problems } = this.#report;
    if (problems.length < MAX_PROBLEMS && !problems.includes(text)) this.#set({ problems: [...problems, text] });
  }

  #count(kind: "good" | "bad", isUsed = true): void {
    this.#counts[kind]++;
    if (!isUsed) this.#counts.unused++;
  }

  #meta<Key extends keyof Meta>(key: Key): Meta[Key] | undefined {
    return this.#check("meta", key, () => readMeta(this.#records, key));
  }

  /** Reads a record, and counts it as good or bad. */
  #check<T>(table: Table, key: string | number, read: () => T, isUsed = true): T | undefined {
    try {
      const value = read();
      this.#count("good", isUsed);
      return value;
    } catch (error) {
      this.#count("bad", isUsed);
      this.#problem(error, this.#records.fileOf(table, key));
      return undefined;
    }
  }

  /** Checks what a peer checks when it starts: both ends of the log, and whether it continues the snapshot. */
  #log(snapshot: SnapshotPointer | null | undefined): void {
    try {
      const { firstIndex, lastIndex, terms } = openLog(this.#records, snapshot?.info).log;
      this.#set({ log: { firstIndex, lastIndex, terms, batches: undefined, bytes: undefined } });
    } catch (error) {
      this.#problem(error);
    }
  }

  #machineKinds(): void {
    try {
      const machineKinds = findMeta(this.#records, "machineKinds");
      if (machineKinds !== undefined) this.#set({ machineKinds });
    } catch (error) {
      this.#problem(error);
    }
  }

  /** Reads the index of the log's configurations, which only a store with a membership change has. */
  #changes(): void {
    let changes: readonly ConfigurationEntry[] | undefined;
    try {
      if (this.#records.get("meta", "configurations") === undefined) return;
      changes = this.#meta("configurations");
    } catch (error) {
      this.#problem(error);
    }
    const { log, snapshot, configuration } = this.#report;
    this.#set({ changes: changes ?? [], configuration: changes && (changes.at(-1)?.configuration ?? configuration) });
    const stray = changes?.find(({ index }) => index <= (snapshot?.index ?? 1) || index > (log?.lastIndex ?? index));
    if (stray !== undefined) this.#problem(`the index of configurations has entry ${stray.index}, which it should not`);
  }

  /** A starting peer trusts the index, so it must list exactly the configurations in the log. */
  #checkChanges(inLog: readonly ConfigurationEntry[]): void {
    const { changes, snapshot, problems } = this.#report;
    const expected = inLog.filter(({ index }) => index > (snapshot?.index ?? 1));
    const plain = (entries: unknown) => JSON.parse(JSON.stringify(entries));
    if (problems.length > 0 || isDeepStrictEqual(plain(changes), plain(expected))) return;
    const indices = (entries: readonly ConfigurationEntry[]) => `[${entries.map(({ index }) => index).join(", ")}]`;
    this.#problem(
      `the index of configurations, with the entries ${indices(changes)}, disagrees with those in the log, ${indices(expected)}`,
    );
  }

  *#walkLog(pointer: LogPointer): Generator<number, void> {
    const { firstIndex, shift, position, time } = pointer;
    const { log } = this.#report;
    const bounds = log === undefined ? undefined : { ...log, firstPosition: 0, endPosition: 0, shift };
    let next = { index: firstIndex, position, term: 0, time };
    let isFirst = true;
    let [batches, bytes] = [0, 0];
    const configurations: ConfigurationEntry[] = [];
    for (const key of this.#keys("log")) {
      const isUsed = key >= firstIndex + shift;
      const batch = this.#check("log", key, () => this.#batch(key, isUsed ? key - shift : undefined), isUsed);
      if (isUsed && batch !== undefined) {
        // The first batch may have any position: a snapshot may have discarded entries that the store never saw.
        if (isFirst) next = { ...next, position: batchPosition(batch) };
        this.#checkOrder(batch, next);
        if (bounds !== undefined && termAt(bounds, batch.firstIndex) !== batch.term) {
          this.#problem(
            `the entries ${batch.firstIndex}..${batch.lastIndex} have a term that disagrees with the table "terms"`,
          );
        }
        next = {
          index: batch.lastIndex + 1,
          position: batchPosition(batch) + batch.bytes.byteLength,
          term: batch.term,
          time: batch.time,
        };
        isFirst = false;
        batches++;
        bytes += batch.bytes.byteLength;
        const change = configurationIn(batch);
        if (change !== undefined) configurations.push(change);
        this.#reportEntries(batch);
      }
      if (++this.#read % PAUSE_EVERY === 0) yield this.#read / this.#total;
    }
    if (log === undefined) {
      // The ends of the log contradict each other. This is how far the log could be read.
      this.#set({ log: { firstIndex, lastIndex: next.index - 1, terms: [], batches, bytes } });
      return;
    }
    if (next.index !== log.lastIndex + 1) this.#problem(`the log ends with entry ${next.index - 1}`);
    this.#checkChanges(configurations);
    this.#set({ log: { ...log, batches, bytes } });
  }

  /** @param index the first entry of the batch. Undefined for an unused record, whose key may have another shift. */
  #batch(key: number, index: number | undefined): Batch {
    const record = this.#records.get("log", key);
    if (record === undefined) throw unreadable("log", key);
    if (index !== undefined) return unsealBatch(index, record);
    const header = new DataView(record.buffer, record.byteOffset, record.byteLength);
    return unsealBatch(record.byteLength >= 24 ? header.getFloat64(16, true) : key, record);
  }

  #checkOrder(batch: Batch, next: { index: number; position: number; term: number; time: number }): void {
    const { firstIndex, lastIndex, term, time } = batch;
    if (firstIndex !== next.index) this.#problem(`the entries ${next.index}..${firstIndex - 1} of the log are missing`);
    else if (batchPosition(batch) !== next.position || term < next.term || time < next.time) {
      this.#problem(`the entries ${firstIndex}..${lastIndex} of the log are inconsistent with those before them`);
    }
  }

  #reportEntries(batch: Batch): void {
    const { entries, onEntry } = this.#options;
    if (entries === undefined || onEntry === undefined) return;
    const [from, to] = entries;
    if (batch.lastIndex < from || batch.firstIndex > to) return;
    const { term, time } = batch;
    forEachEntry(batch, from, (index, kind, data) => {
      if (index <= to) onEntry({ index, term, time, kind, data: data.slice() });
    });
  }

  *#walkTerms({ firstIndex, shift }: LogPointer): Generator<number, void> {
    const inUse = (this.#report.log?.terms[0]?.firstIndex ?? firstIndex) + shift;
    for (const key of this.#keys("terms")) {
      this.#check(
        "terms",
        key,
        () => {
          const record = this.#records.get("terms", key);
          if (record === undefined) throw unreadable("terms", key);
          decodeRecord("terms", key, record);
        },
        key >= inUse,
      );
      if (++this.#read % PAUSE_EVERY === 0) yield this.#read / this.#total;
    }
  }

  *#walkSnapshot(pointer: SnapshotPointer | null): Generator<number, void> {
    const [from, to] = pointer === null ? [0, 0] : [pointer.firstKey, pointer.firstKey + pointer.info.chunks];
    let bytes = 0;
    let chunks = 0;
    for (const key of this.#keys("snapshot")) {
      const isUsed = key >= from && key < to;
      const chunk = this.#check(
        "snapshot",
        key,
        () => {
          if (pointer !== null && isUsed) return chunkAt(this.#records, pointer, key - from);
          const record = this.#records.get("snapshot", key);
          const data = record === undefined ? undefined : unsealChunk(key, record);
          if (data === undefined) throw unreadable("snapshot", key);
          return data;
        },
        isUsed,
      );
      if (isUsed) {
        chunks++;
        bytes += chunk?.byteLength ?? 0;
      }
      if (++this.#read % (PAUSE_EVERY / 16) === 0) yield this.#read / this.#total;
    }
    if (pointer === null) return;
    const { info } = pointer;
    if (chunks === info.chunks && bytes === info.bytes) return;
    this.#problem(
      `the snapshot of ${info.index} has ${chunks} chunks with ${bytes} intact bytes, expected ${info.chunks} and ${info.bytes}`,
    );
  }

  *#walkMachine(pointer: MachinePointer | null): Generator<number, void> {
    try {
      for (const side of SIDES) {
        for (const { key, value } of readRange(this.#records, rangeOf(side, KEYS_PER_READ))) {
          const read = () => unsealMachineRecord(key, value) ?? fail(unreadable("machine", key));
          this.#check("machine", key, read, side === pointer?.side);
          if (++this.#read % PAUSE_EVERY === 0) yield this.#read / this.#total;
        }
      }
    } catch (error) {
      this.#problem(error);
    }
  }

  /** All keys of a table. Stops with a problem when the keys cannot be read, or are out of order. */
  *#keys(table: NumberedTable): Generator<number> {
    let from = Number.MIN_SAFE_INTEGER;
    for (;;) {
      let keys: number[];
      try {
        keys = this.#records.uncheckedKeysFrom(table, from, KEYS_PER_READ);
      } catch (error) {
        this.#problem(error);
        return;
      }
      for (const key of keys) {
        if (!(Number.isSafeInteger(key) && key >= from)) {
          this.#problem(`the keys of "${table}" are not in order at ${key}`);
          return;
        }
        yield key;
        from = key + 1;
      }
      if (keys.length < KEYS_PER_READ) return;
    }
  }
}

function fail(error: Error): never {
  throw error;
}

function unreadable(table: NumberedTable | "machine", key: number | string): RaftError {
  return new RaftError("ERR_STORAGE_CORRUPT", `the record ${key} of "${table}" fails its checksum, or is not found`);
}
