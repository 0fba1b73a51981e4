import { RaftError } from "../../base/errors/errors.ts";
import { type Batch, batchPosition, bootstrapBatch, type Configuration } from "../../raft/entry.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";
import type { StoredState, StoreIdentity, StoreOptions } from "../store.ts";
import { describeOlderCopy, type Watermark } from "../watermark.ts";
import { corrupt } from "./codec.ts";
import { readConfigurations } from "./configuration-records.ts";
import { batchWrite, type LogPointer, metaWrite, readMeta, readTermRun, termWrite } from "./layout.ts";
import { batchAt, describeLog, type LogBounds, meets, termAt } from "./log-records.ts";
import type { ReadableRecords, Records } from "./records.ts";
import { describeLack, describeSnapshot, lacksState, openSnapshots } from "./snapshot-records.ts";
import type { Bounds } from "./sweeping.ts";

/** The format of the stores that this build writes. Earlier formats are subsets of it, and a later one is refused. */
export const FORMAT = 7;

/** The result of opening a store. */
export interface OpenedRecords {
  readonly state: StoredState;
  readonly bounds: Bounds;
  readonly format?: number;
}

/**
 * Opens or creates the store in these tables. Checks that it is the expected store and that both ends of its log are
 * intact, and increments the incarnation. The rest of the log and the snapshot's chunks are not read.
 * @throws RaftError `ERR_STORAGE_LOST`, `ERR_STORAGE_CORRUPT`, or `ERR_INVALID_OPTION` if the store has other voters.
 */
export function openRecords(records: Records, options: StoreOptions, watermark?: Watermark): OpenedRecords {
  const used = records.get("meta", "format") !== undefined;
  if (!used) create(records, options);
  const { format, configuration } = identify(records, options);
  const { currentTerm, votedFor } = readMeta(records, "hardState");
  const incarnation = readMeta(records, "incarnation") + (used ? 1 : 0);
  const pointer = readMeta(records, "snapshot");
  const snapshot = pointer?.info;
  const { log, lastTime } = openLog(records, snapshot);
  const machine = readMeta(records, "machine");
  if ((machine?.applied.index ?? 0) > log.lastIndex) {
    throw corrupt(`the machine's state includes entry ${machine?.applied.index}, which is not in ${describeLog(log)}`);
  }
  if (lacksState(snapshot, machine?.applied)) throw corrupt(describeLack(snapshot, machine?.applied));
  const found = { incarnation: incarnation - 1, currentTerm, lastIndex: log.lastIndex };
  // Before the incarnation is saved, so that failed starts do not bring an older copy up to its watermark.
  refuse(describeOlderCopy(options.identity.peer, found, watermark));
  if (used) records.commit([metaWrite("incarnation", incarnation)]);
  const { firstIndex, lastIndex, terms, firstPosition, endPosition } = log;
  const state: StoredState = {
    incarnation,
    used,
    hardState: { currentTerm, votedFor },
    configuration: snapshot?.configuration ?? configuration,
    configurations: readConfigurations(records),
    snapshot,
    applied: machine?.applied,
    firstIndex,
    lastIndex,
    lastTime,
    terms,
    firstPosition,
    endPosition,
  };
  return { state, bounds: { log, snapshots: openSnapshots(records, pointer), machine }, format };
}

/** Checks that a used store is the expected one. It writes nothing. @throws RaftError as {@link openRecords} does. */
export function identify(records: Pick<Records, "get">, options: StoreOptions) {
  const format = readMeta(records, "format");
  refuse(describeLaterFormat(format) ?? describeOtherStore(readMeta(records, "identity"), options.identity));
  const configuration = readMeta(records, "configuration");
  checkConfiguration(configuration, options.configuration);
  return { format, configuration };
}

/** The error for a peer whose store is missing although it had one. @param sign the evidence of the loss. */
export function storeLost(identity: StoreIdentity, sign = "its tables are empty"): RaftError {
  const text = `the store of ${describe(identity)} is gone; the peer must not vote again: ${sign}`;
  return new RaftError("ERR_STORAGE_LOST", text);
}

function create(records: Records, { identity, configuration, born }: StoreOptions): void {
  if (born) throw storeLost(identity);
  if (records.keysFrom("log", 0, 1).length > 0) throw corrupt("the store has a log, but no identity");
  const batch = bootstrapBatch(configuration);
  records.commit([
    metaWrite("format", FORMAT),
    metaWrite("identity", identity),
    metaWrite("configuration", configuration),
    metaWrite("hardState", { currentTerm: 0, votedFor: undefined }),
    metaWrite("incarnation", 1),
    metaWrite("log", { firstIndex: batch.firstIndex, shift: 0, position: 0, time: 0 }),
    metaWrite("snapshot", null),
    metaWrite("machine", null),
    batchWrite(batch, 0),
    termWrite(batch, 0),
  ]);
}

function refuse(why: string | undefined): void {
  if (why !== undefined) throw new RaftError("ERR_STORAGE_LOST", why);
}

/** The message for a store whose format this version cannot read. Undefined if it can. */
export function describeLaterFormat(format: number | undefined): string | undefined {
  if (format === undefined || format <= FORMAT) return undefined;
  return `the store was written by a newer version, in format ${format}; this version supports ${FORMAT}`;
}

/** The message for a store that is not the wanted one. Undefined if it is. */
export function describeOtherStore(stored: StoreIdentity, wanted: StoreIdentity): string | undefined {
  if (stored.cluster === wanted.cluster && stored.peer === wanted.peer && stored.store === wanted.store)
    return undefined;
  return `expected the store of ${describe(wanted)}, found that of ${describe(stored)}`;
}

function describe({ cluster, peer, store }: StoreIdentity): string {
  return `peer "${peer}" of cluster "${cluster}" (store "${store}")`;
}

/** The order of the voters does not matter. */
function checkConfiguration(stored: Configuration, wanted: Configuration): void {
  const known = new Set(stored.voters);
  if (stored.voters.length === wanted.voters.length && wanted.voters.every((voter) => known.has(voter))) return;
  throw new RaftError(
    "ERR_INVALID_OPTION",
    `the voters are ${JSON.stringify(wanted.voters)}, but the store was created for ${JSON.stringify(stored.voters)}`,
  );
}

/**
 * Finds the range of the log, and reads its first and its last batch.
 * @returns also the timestamp of the last entry.
 * @throws RaftError `ERR_STORAGE_CORRUPT` when a batch is damaged, or when the log, its terms and the snapshot
 * contradict each other.
 */
export function openLog(
  records: ReadableRecords,
  snapshot: SnapshotInfo | undefined,
): { log: LogBounds; lastTime: number } {
  const pointer = readMeta(records, "log");
  const { firstIndex, shift } = pointer;
  const firstKey = firstIndex + shift;
  const lastKey = records.floor("log", Number.MAX_SAFE_INTEGER) ?? 0;
  const ends = lastKey < firstKey ? undefined : readEnds(records, pointer, lastKey - shift);
  // The run that contains the entry before the first one may have begun earlier.
  const firstRun = records.floor("terms", firstKey - 1) ?? firstKey;
  const log = {
    firstIndex,
    lastIndex: ends?.last.lastIndex ?? firstIndex - 1,
    terms: records.keysFrom("terms", firstRun).map((key) => readTermRun(records, key, shift)),
    firstPosition: ends === undefined ? pointer.position : batchPosition(ends.first),
    endPosition: ends === undefined ? pointer.position : batchPosition(ends.last) + ends.last.bytes.byteLength,
    shift,
  };
  checkTerms(log, ends);
  if (!meets(log, snapshot)) throw corrupt(`${describeLog(log)} does not fit ${describeSnapshot(snapshot)}`);
  return { log, lastTime: ends?.last.time ?? pointer.time };
}

/** The first and the last batch of the log. */
interface Ends {
  readonly first: Batch;
  readonly last: Batch;
}

function readEnds(records: ReadableRecords, pointer: LogPointer, lastIndex: number): Ends {
  return { first: batchAt(records, pointer, pointer.firstIndex), last: batchAt(records, pointer, lastIndex) };
}

/** Checks that the terms ascend, reach back far enough, and match both ends of the log. */
function checkTerms(log: LogBounds, ends: Ends | undefined): void {
  const { firstIndex, terms } = log;
  const [oldest, newest] = [terms[0], terms.at(-1)];
  const reachesBack = (oldest?.firstIndex ?? Number.POSITIVE_INFINITY) <= Math.max(1, firstIndex - 1);
  const fitsEnds =
    ends === undefined
      ? terms.length === 1
      : termAt(log, firstIndex) === ends.first.term &&
        newest?.term === ends.last.term &&
        newest.firstIndex <= ends.last.firstIndex;
  const ascending = terms.every(({ term }, at) => at === 0 || term > (terms[at - 1]?.term ?? 0));
  if (!reachesBack || !fitsEnds || !ascending) throw corrupt(`inconsistent terms in ${describeLog(log)}`);
}
