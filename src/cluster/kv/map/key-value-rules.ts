import { createHash } from "node:crypto";
import { inspect } from "node:util";
import { isEqual } from "../../../base/is-equal.ts";
import { runningEntry } from "../../../machine/clock/command-clock.ts";
import { decodeWithin, packTransient } from "../../../machine/codec/codec.ts";
import { joinRows, type RowPlace } from "../../../machine/codec/rows.ts";
import { isFirstEdition, isSinceThirdEdition } from "../../../machine/release/edition.ts";
import { replicaLocal } from "../../../machine/replica-local.ts";
import { isOwnSweep, NEXT_SWEEP } from "../../../machine/sweeps.ts";
import { type Cell, type Cells, entryWith, removeCell, type WritableCells } from "./cells.ts";
import { type ChangeHistory, sizeOf } from "./change-history.ts";
import {
  commandTime,
  deadlineAt,
  type Expiring,
  isDue,
  isTtl,
  LiveCells,
  nextSweep,
  REMOVED_BY_SWEEP,
  removalsAfter,
  removeDue,
  visibleCells,
  type Writes,
} from "./expiry.ts";
import { packRow } from "./key-value-row.ts";
import {
  type CompareAndSwapResult,
  type KeyValueAnswer,
  type KeyValueCommand,
  type KeyValueEntry,
  type KeyValuePage,
  type KeyValueQuery,
  type KeyValueRange,
  type KeyValueResult,
  type KeyValueTransaction,
  type KeyValueWrite,
  MAX_KEY_BYTES,
  MAX_PAGE,
  MAX_STRING_LENGTH,
  MAX_TTL_MS,
  type TransactionResult,
} from "./key-value-types.ts";
import { ReturnedValues } from "./returned-values.ts";
import { StagedCells } from "./staged-cells.ts";
import { sharedHashOf, type WriteCounters } from "./write-counters.ts";

/*
 * The commands and queries of the key-value map, for maps in memory and durable ones. Invalid commands and queries
 * throw.
 *
 * Commands of the first edition begin each new entry at version 1, and their transactions return any amount. The
 * versions that they have deleted are not recorded. Each map covers those with a log index in `deletedVersion`, since a
 * version exceeds the index only if transactions have written its key several times each.
 *
 * Commands before the third edition have no `increment`, `expire` or `sweep`, and their `ttlMs` is ignored.
 */

const DEFAULT_PAGE = 100;
/** A page ends when its entries take more than about this many bytes. */
const LISTING_BYTES = 1 << 20;

/** The log entry of a command, and who learns of its changes. */
export interface Execution {
  readonly index: number;
  readonly time: number;
  readonly history: ChangeHistory;
  readonly counters: WriteCounters | undefined;
}

/** Applies a command. If it throws, nothing was changed. */
export function execute(
  cells: Cells & Expiring & WritableCells,
  command: KeyValueCommand,
  execution: Execution,
): KeyValueResult {
  const tracked = new TrackedCells(cells, execution);
  const { firstDeadline } = cells;
  const time = commandTime(cells, firstDeadline, execution.time);
  if (time < firstDeadline) return run(tracked, command, time);
  const live = new LiveCells(tracked, time);
  const result = run(live, command, time);
  live.recordDueVersion();
  expire(cells, execution, time, command.op === "sweep" ? REMOVED_BY_SWEEP : removalsAfter(tracked, cells, time));
  return isOwnSweep(command) ? cells.firstDeadline <= time : result;
}

/** Ends a command that has succeeded while keys were due at its `time`. @param limit how many of them it removes. */
export function expire(
  cells: Cells & Expiring & WritableCells,
  execution: Execution,
  time: number,
  limit: number,
): void {
  if (limit === 0) return;
  for (const { key } of removeDue(cells, time, limit)) announce(execution, key, undefined);
  if (cells.firstDeadline <= time) execution.counters?.addExpiry();
}

function run(cells: WritableCells, command: KeyValueCommand, time: number): KeyValueResult {
  if (command?.op === "sweep" && isSinceThirdEdition()) return undefined;
  if (command?.op !== "txn") return write(cells, command as KeyValueWrite, time);
  const staged = new StagedCells(cells);
  const result = transact(staged, command, time);
  staged.release();
  return result;
}

/** Counts each change, and adds it to the history. */
class TrackedCells implements WritableCells, Writes {
  writes = 0;
  deadlines = 0;
  readonly #cells: WritableCells;
  readonly #execution: Execution;

  constructor(cells: WritableCells, execution: Execution) {
    this.#cells = cells;
    this.#execution = execution;
  }

  get deletedVersion(): number {
    return this.#cells.deletedVersion;
  }

  set deletedVersion(version: number) {
    this.#cells.deletedVersion = version;
  }

  get(key: string): Cell | undefined {
    return this.#cells.get(key);
  }

  set(key: string, cell: Cell | undefined, isRenewal = false): void {
    this.#cells.set(key, cell);
    this.writes++;
    if (cell?.expiresAt !== undefined) this.deadlines++;
    announce(this.#execution, key, cell, isRenewal);
  }
}

/** Reports a change to the cache of reads and to watches. */
function announce(
  { index, history, counters }: Execution,
  key: string,
  cell: Cell | undefined,
  isRenewal = false,
): void {
  counters?.addWrite(sharedHashOf(key));
  if (!isRenewal) history.add(index, cell ?? { key, value: undefined, version: 0 });
}

/** Answers a query. @param history the latest changes, for `changes` queries. */
export function answer(all: Cells, query: KeyValueQuery | typeof NEXT_SWEEP, history: ChangeHistory): KeyValueAnswer {
  if (query === NEXT_SWEEP) return nextSweep(all);
  if (typeof query !== "object" || query === null) throw new Error(`expected a query, got ${inspect(query)}`);
  const cells = visibleCells(all);
  switch (query.op) {
    case "get":
      return cells.get(checkKey(query).key)?.value;
    case "entry":
      return entryAt(cells, checkKey(query).key);
    case "keys":
      return keys(all, query);
    case "scan":
      return scan(all, query);
    case "changes": {
      const { after, told, key, prefix = "" } = query;
      if (!Number.isInteger(after)) throw new Error(`changes: after: expected an index, got ${inspect(after)}`);
      if (told !== undefined && !(Number.isInteger(told) && told >= 0)) {
        throw new Error(`changes: told: expected a number of changes, got ${inspect(told)}`);
      }
      checkText("changes", "key", key);
      checkText("changes", "prefix", prefix);
      const fits = key === undefined ? (other: string) => other.startsWith(prefix) : (other: string) => other === key;
      const found =
        told === undefined
          ? history.since(after, fits, MAX_PAGE)
          : history.part(after, told, fits, query.smallValues === true);
      const { firstDeadline } = cells;
      return replicaLocal(firstDeadline === Number.POSITIVE_INFINITY ? found : { ...found, firstDeadline });
    }
    case "size":
      return cells.size;
    case "digest":
      return digest(cells);
    default:
      throw unknownOp(query, "get, entry, keys, scan, changes, size or digest");
  }
}

/** Whether a query needs the keys in order. */
export function needsOrder({ op }: KeyValueQuery): boolean {
  return op === "scan" || op === "keys" || op === "digest";
}

/** Applies a single-key command. The write is its last step, so a command that throws has changed nothing. */
function write(cells: WritableCells, command: KeyValueWrite, time: number): KeyValueResult<KeyValueWrite> {
  const { key } = checkKey(command);
  const before = cells.get(key);
  if ((command.op === "increment" || command.op === "expire") && !isSinceThirdEdition()) throw unknownWrite(command);
  switch (command.op) {
    case "put":
      put(cells, key, definedValue(command), before, deadlineAfter(command, time));
      return before !== undefined;
    case "set": {
      const version = before?.version ?? 0;
      const value = definedValue(command);
      const expiresAt = deadlineAfter(command, time);
      if (command.version !== undefined && checkVersion("set", command.version) !== version) {
        return { ok: false, version };
      }
      return { ok: true, version: put(cells, key, value, before, expiresAt) };
    }
    case "get":
      return before?.value;
    case "append": {
      const text = joined(before?.value, command);
      put(cells, key, text, before, keptDeadline(before, command, time));
      return text.length;
    }
    case "increment": {
      const sum = incremented(before?.value, command);
      put(cells, key, sum, before, keptDeadline(before, command, time));
      return sum;
    }
    case "expire": {
      const expiresAt = command.ttlMs === null ? undefined : deadlineIn(command.op, command.ttlMs, time);
      const version = command.version === undefined ? before?.version : checkVersion("expire", command.version);
      if (before === undefined || before.version !== version) return false;
      cells.set(key, entryWith(key, before.value, version, expiresAt), true);
      return true;
    }
    case "delete":
      if (before !== undefined) removeCell(cells, key, before.version);
      return before !== undefined;
    case "cas": {
      if (!("expected" in command)) throw new Error("cas: expected: not given; give undefined for an absent key");
      definedValue(command);
      const expiresAt = deadlineAfter(command, time);
      if (!isEqual(before?.value, command.expected)) return { swapped: false, value: before?.value };
      put(cells, key, command.value, before, expiresAt);
      return { swapped: true, value: undefined };
    }
    default:
      throw unknownWrite(command);
  }
}

/** A session remembers this error, so its text is a part of the state. */
function unknownWrite(command: unknown): Error {
  if (!isSinceThirdEdition()) return unknownOp(command, "put, set, get, append, delete, cas or txn");
  return unknownOp(command, "put, set, get, append, increment, expire, delete, cas, txn or sweep");
}

type WithTtl = { readonly op: string; readonly ttlMs?: number | undefined };

/** The deadline that a write asks for; undefined for none. */
function deadlineAfter({ op, ttlMs }: WithTtl, time: number): number | undefined {
  return ttlMs === undefined || !isSinceThirdEdition() ? undefined : deadlineIn(op, ttlMs, time);
}

/** The deadline after a write that sets one only if it creates the key. */
function keptDeadline(before: Cell | undefined, command: WithTtl, time: number): number | undefined {
  const asked = deadlineAfter(command, time);
  return before === undefined ? asked : before.expiresAt;
}

function deadlineIn(op: string, ttlMs: number, time: number): number {
  if (isTtl(ttlMs)) return deadlineAt(time, ttlMs);
  throw new Error(`${op}: ttlMs: expected milliseconds above 0, up to ${MAX_TTL_MS}, got ${inspect(ttlMs)}`);
}

/** Applies a transaction. `cells` must buffer its changes, since a later command may throw. */
function transact(
  cells: WritableCells,
  { checks = [], commands }: KeyValueTransaction,
  time: number,
): TransactionResult {
  if (!Array.isArray(commands)) throw new Error(`txn: commands: expected an array, got ${inspect(commands)}`);
  if (!Array.isArray(checks)) throw new Error(`txn: checks: expected an array, got ${inspect(checks)}`);
  for (const { key, version: expected } of checks) {
    const { version } = cells.get(checkKey({ op: "txn", key }).key) ?? { version: 0 };
    if (checkVersion("txn", expected) !== version) return { ok: false, results: [], conflict: { key, version } };
  }
  const returned = isFirstEdition() ? undefined : new ReturnedValues();
  const results = commands.map((command: KeyValueWrite) => {
    const result = write(cells, command, time);
    if (command.op === "get") returned?.add(result);
    else if (command.op === "cas") returned?.add((result as CompareAndSwapResult).value);
    return result;
  });
  return { ok: true, results, conflict: undefined };
}

/** @param cells with the hidden keys, so that the walk ends with the prefix. */
function keys(cells: Cells, { prefix = "" }: { readonly prefix?: string }): string[] {
  checkText("keys", "prefix", prefix);
  const { expiredAt } = cells;
  return beginningWith(cells, prefix, prefix)
    .filter((cell) => !isDue(cell, expiredAt))
    .map(({ key }) => key)
    .toArray();
}

/** @param cells with the hidden keys, so that the walk ends with the range or the page. */
function scan(cells: Cells, range: KeyValueRange): KeyValuePage {
  const { prefix = "", from = "", to } = range;
  const pageSize = pageSizeOf(range);
  if (!Number.isInteger(pageSize) || pageSize < 1 || pageSize > MAX_PAGE) {
    throw new Error(`scan: pageSize: expected an integer from 1 to ${MAX_PAGE}, got ${inspect(pageSize)}`);
  }
  for (const [name, value] of Object.entries({ prefix, from, to })) checkText("scan", name, value);
  const entries: KeyValueEntry[] = [];
  const { expiredAt } = cells;
  let hiddenLeft = maxHidden();
  let bytes = 0;
  // biome-ignore lint/complexity/useMathMinMax: these are strings, for which `Math.max` gives NaN.
  for (const cell of beginningWith(cells, from > prefix ? from : prefix, prefix)) {
    const { key } = cell;
    if (to !== undefined && key >= to) break;
    if (isDue(cell, expiredAt)) {
      if (hiddenLeft-- === 0) return { entries, next: key };
      continue;
    }
    if (entries.length >= pageSize || bytes > LISTING_BYTES) return { entries, next: key };
    const entry = entryOf(cell);
    entries.push(entry);
    bytes += key.length + sizeOf(entry.value);
  }
  return { entries, next: undefined };
}

/** How many hidden keys a page may skip. Within a command there is no limit, since a logged one must get the same page. */
function maxHidden(): number {
  const isInCommand = (runningEntry()?.index ?? -1) >= 0;
  return isInCommand ? Number.POSITIVE_INFINITY : MAX_PAGE;
}

/** A subclass may scan within a command. In one of the first edition, `limit` is the size of the page. */
function pageSizeOf(range: KeyValueRange & { readonly limit?: number | undefined }): number {
  const { pageSize = DEFAULT_PAGE, limit = pageSize } = range;
  if (isFirstEdition() || !("limit" in range)) return limit;
  throw new Error(`scan: limit: no such field, got ${inspect(range.limit)}; write pageSize`);
}

function entryAt(cells: Cells, key: string): KeyValueEntry | undefined {
  const cell = cells.get(key);
  return cell && entryOf(cell);
}

function entryOf(cell: Cell): KeyValueEntry {
  return cell.entry?.() ?? (cell as KeyValueEntry);
}

/** The entries whose keys begin with `prefix`, from the key `from` on. */
function* beginningWith(cells: Cells, from: string, prefix: string): Generator<Cell> {
  for (const cell of cells.from(from)) {
    // Keys with the same prefix are next to each other.
    if (!cell.key.startsWith(prefix)) return;
    yield cell;
  }
}

/** Puts a value, and returns its version. @param before the entry that it replaces. */
function put(
  cells: WritableCells,
  key: string,
  value: unknown,
  before: Cell | undefined,
  expiresAt: number | undefined,
): number {
  const version = 1 + (before?.version ?? versionBeforeCreation(cells));
  cells.set(key, entryWith(key, value, version, expiresAt));
  return version;
}

/** The version that the first one of a new entry follows. */
export function versionBeforeCreation(cells: WritableCells): number {
  return isFirstEdition() ? 0 : cells.deletedVersion;
}

/** A hash of all entries. Each entry is re-encoded, so that the hash does not depend on how the map was built. */
function digest(cells: Cells): string {
  const hash = createHash("sha256");
  const all = rows([cells.size, 0, DIGEST_FORMAT], cells.from(""), (cell) => packRow(entryOf(cell)));
  for (const chunk of joinRows(all)) hash.update(chunk);
  return hash.digest("hex");
}

/** The format of the map's snapshots. Format 4 has no deadlines, and 3 lacks `deletedVersion` too. */
const SNAPSHOT_FORMAT = 5;
/** The oldest format that is read. Those before it had other rows. */
const OLDEST_FORMAT = 3;
/** A digest hashes a snapshot of this format, so that equal entries keep their digest. */
const DIGEST_FORMAT = 3;

/** What a snapshot has besides its entries. */
interface Head {
  /** The number of entries. */
  readonly count: number;
  /** The index of the last command. */
  readonly index: number;
  /** See {@link WritableCells.deletedVersion}. */
  readonly deletedVersion: number;
  /** See {@link Cells.expiredAt}. */
  readonly expiredAt: number;
}

/** The chunks of a snapshot. The first row is the header, and one row per entry follows. */
export function chunks(cells: Iterable<Cell>, { count, index, deletedVersion, expiredAt }: Head): Iterable<Uint8Array> {
  return joinRows(rows([count, index, SNAPSHOT_FORMAT, deletedVersion, expiredAt], cells, keptRow));
}

function keptRow(cell: Cell): Uint8Array {
  return cell.row?.() ?? packRow(cell);
}

function* rows(
  head: readonly number[],
  cells: Iterable<Cell>,
  rowOf: (cell: Cell) => Uint8Array,
): Generator<Uint8Array> {
  yield packTransient(head);
  for (const cell of cells) yield rowOf(cell);
}

/** Reads the header of a snapshot. @throws Error if the snapshot has an unknown format. */
export function readHead({ bytes, start, end }: RowPlace): Head {
  const head = decodeWithin(bytes, start, end);
  const [count, index, format, recorded, expiredAt = 0] = Array.isArray(head) ? (head as number[]) : [];
  const deletedVersion = format === OLDEST_FORMAT ? index : recorded;
  const isKnown = format !== undefined && format >= OLDEST_FORMAT && format <= SNAPSHOT_FORMAT;
  if (!isKnown || count === undefined || index === undefined || deletedVersion === undefined) {
    const expected = `expected ${OLDEST_FORMAT} to ${SNAPSHOT_FORMAT}`;
    throw new Error(`a snapshot of the map of format ${inspect(format)}, ${expected}: its header is ${inspect(head)}`);
  }
  return { count, index, deletedVersion, expiredAt };
}

/** Checks the key of a command or query. */
function checkKey<Input extends { readonly op: string; readonly key: string }>(command: Input): Input {
  if (typeof command !== "object" || command === null) throw new Error(`expected a command, got ${inspect(command)}`);
  const { op, key } = command;
  if (typeof key !== "string" || key === "") {
    throw new Error(`${String(op)}: key: expected a string of at least one character, got ${inspect(key)}`);
  }
  if (key.length * 3 > MAX_KEY_BYTES && Buffer.byteLength(key) > MAX_KEY_BYTES) {
    throw new Error(`${op}: key: expected at most ${MAX_KEY_BYTES} bytes, got ${Buffer.byteLength(key)}`);
  }
  return command;
}

function checkVersion(op: string, version: number): number {
  if (Number.isInteger(version) && version >= 0) return version;
  throw new Error(`${op}: version: expected a whole number, 0 for an absent key, got ${inspect(version)}`);
}

function checkText(op: string, name: string, value: unknown): void {
  if (value === undefined || typeof value === "string") return;
  throw new Error(`${op}: ${name}: expected a string, got ${inspect(value)}`);
}

/** Returns the value of a command. @throws Error if it is undefined. */
function definedValue({ op, value }: { readonly op: string; readonly value: unknown }): unknown {
  if (value === undefined) throw new Error(`${op}: value: expected anything but undefined, which means absent`);
  return value;
}

/** The string that `append` puts. */
function joined(before: unknown, { key, value }: { readonly key: string; readonly value: unknown }): string {
  if (typeof value !== "string") throw new Error(`append: value: expected a string, got ${inspect(value)}`);
  if (before === undefined) return value;
  if (typeof before !== "string")
    throw new Error(`append: ${inspect(key)} does not hold a string but ${inspect(before)}`);
  if (before.length + value.length > MAX_STRING_LENGTH) {
    throw new Error(`append: ${inspect(key)} would hold more than ${MAX_STRING_LENGTH} characters`);
  }
  return before + value;
}

/** The number that `increment` puts. */
function incremented(held: unknown, { key, by }: { readonly key: string; readonly by: number }): number {
  const before = held === undefined ? 0 : held;
  if (!Number.isSafeInteger(by)) throw new Error(`increment: by: expected a safe integer, got ${inspect(by)}`);
  if (!Number.isSafeInteger(before)) {
    throw new Error(`increment: ${inspect(key)} does not hold a safe integer but ${inspect(before)}`);
  }
  const sum = (before as number) + by;
  if (!Number.isSafeInteger(sum))
    throw new Error(`increment: ${inspect(key)} would hold ${sum}, which is no safe integer`);
  return sum;
}

function unknownOp(input: unknown, known: string): Error {
  return new Error(`op: expected ${known}, got ${inspect((input as { op?: unknown }).op)}`);
}
