import { createHash } from "node:crypto";
import { inspect } from "node:util";
import { isEqual } from "../../../base/is-equal.ts";
import { decodeWithin, packTransient } from "../../../machine/codec.ts";
import { isFirstEdition } from "../../../machine/edition.ts";
import { replicaLocal } from "../../../machine/replica-local.ts";
import { joinRows, type RowPlace } from "../../../machine/rows.ts";
import type { Cell, Cells, WritableCells } from "./cells.ts";
import { type ChangeHistory, sizeOf } from "./change-history.ts";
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
  type TransactionResult,
} from "./key-value-types.ts";
import { ReturnedValues } from "./returned-values.ts";

/*
 * The commands and queries of the key-value map, for maps in memory and durable ones. Invalid commands and queries
 * throw.
 *
 * Commands of the first edition begin each new entry at version 1, and their transactions return any amount. The
 * versions that they have deleted are not recorded. Each map covers those with a log index in `deletedVersion`, since a
 * version exceeds the index only if transactions have written its key several times each.
 */

const DEFAULT_PAGE = 100;
/** A page ends when its entries take more than about this many bytes. */
const LISTING_BYTES = 1 << 20;

/**
 * Applies a command. If it throws, nothing was changed.
 * @param index the index of the command's log entry.
 * @param history receives the changes.
 */
export function execute(
  cells: WritableCells,
  command: KeyValueCommand,
  index: number,
  history: ChangeHistory,
): KeyValueResult {
  const tracked = new TrackedCells(cells, index, history);
  if (command?.op !== "txn") return write(tracked, command);
  const staged = new StagedCells(tracked);
  const result = transact(staged, command);
  staged.release();
  return result;
}

/** Adds each change to the history. */
class TrackedCells implements WritableCells {
  readonly #cells: WritableCells;
  readonly #index: number;
  readonly #history: ChangeHistory;

  constructor(cells: WritableCells, index: number, history: ChangeHistory) {
    this.#cells = cells;
    this.#index = index;
    this.#history = history;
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

  set(key: string, cell: Cell | undefined): void {
    this.#cells.set(key, cell);
    this.#history.add(this.#index, cell ?? { key, value: undefined, version: 0 });
  }
}

/** Buffers a transaction's changes until `release`. The transaction's own reads see them at once. */
class StagedCells implements WritableCells {
  readonly #cells: WritableCells;
  readonly #written = new Map<string, Cell | undefined>();
  #deletedVersion: number | undefined;

  constructor(cells: WritableCells) {
    this.#cells = cells;
  }

  get deletedVersion(): number {
    return this.#deletedVersion ?? this.#cells.deletedVersion;
  }

  set deletedVersion(version: number) {
    this.#deletedVersion = version;
  }

  get(key: string): Cell | undefined {
    return this.#written.has(key) ? this.#written.get(key) : this.#cells.get(key);
  }

  set(key: string, cell: Cell | undefined): void {
    this.#written.set(key, cell);
  }

  /** Applies the buffered changes. */
  release(): void {
    if (this.#deletedVersion !== undefined) this.#cells.deletedVersion = this.#deletedVersion;
    for (const [key, cell] of this.#written) {
      // A key that the transaction has both created and deleted has not changed.
      if (cell !== undefined || this.#cells.get(key) !== undefined) this.#cells.set(key, cell);
    }
  }
}

/** Answers a query. @param history the latest changes, for `changes` queries. */
export function answer(cells: Cells, query: KeyValueQuery, history: ChangeHistory): KeyValueAnswer {
  if (typeof query !== "object" || query === null) throw new Error(`expected a query, got ${inspect(query)}`);
  switch (query.op) {
    case "get":
      return cells.get(checkKey(query).key)?.value;
    case "entry":
      return entryAt(cells, checkKey(query).key);
    case "keys":
      checkText("keys", "prefix", query.prefix);
      return Array.from(beginningWith(cells, query.prefix ?? "", query.prefix ?? ""), ({ key }) => key);
    case "scan":
      return scan(cells, query);
    case "changes": {
      const { after, told, key, prefix = "" } = query;
      if (!Number.isInteger(after)) throw new Error(`changes: after: expected an index, got ${inspect(after)}`);
      if (told !== undefined && !(Number.isInteger(told) && told >= 0)) {
        throw new Error(`changes: told: expected a number of changes, got ${inspect(told)}`);
      }
      checkText("changes", "key", key);
      checkText("changes", "prefix", prefix);
      const fits = key === undefined ? (other: string) => other.startsWith(prefix) : (other: string) => other === key;
      if (told === undefined) return replicaLocal(history.since(after, fits, MAX_PAGE));
      return replicaLocal(history.part(after, told, fits, query.smallValues === true));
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
function write(cells: WritableCells, command: KeyValueWrite): KeyValueResult<KeyValueWrite> {
  const { key } = checkKey(command);
  const before = cells.get(key);
  switch (command.op) {
    case "put":
      put(cells, key, definedValue(command), before);
      return before !== undefined;
    case "set": {
      const version = before?.version ?? 0;
      const value = definedValue(command);
      if (command.version !== undefined && checkVersion("set", command.version) !== version) {
        return { ok: false, version };
      }
      return { ok: true, version: put(cells, key, value, before) };
    }
    case "get":
      return before?.value;
    case "append": {
      const text = joined(before?.value, command);
      put(cells, key, text, before);
      return text.length;
    }
    case "delete":
      if (before !== undefined) remove(cells, key, before.version);
      return before !== undefined;
    case "cas":
      if (!("expected" in command)) throw new Error("cas: expected: not given; give undefined for an absent key");
      definedValue(command);
      if (!isEqual(before?.value, command.expected)) return { swapped: false, value: before?.value };
      put(cells, key, command.value, before);
      return { swapped: true, value: undefined };
    default:
      throw unknownOp(command, "put, set, get, append, delete, cas or txn");
  }
}

/** Applies a transaction. `cells` must buffer its changes, since a later command may throw. */
function transact(cells: WritableCells, { checks = [], commands }: KeyValueTransaction): TransactionResult {
  if (!Array.isArray(commands)) throw new Error(`txn: commands: expected an array, got ${inspect(commands)}`);
  if (!Array.isArray(checks)) throw new Error(`txn: checks: expected an array, got ${inspect(checks)}`);
  for (const { key, version: expected } of checks) {
    const { version } = cells.get(checkKey({ op: "txn", key }).key) ?? { version: 0 };
    if (checkVersion("txn", expected) !== version) return { ok: false, results: [], conflict: { key, version } };
  }
  const returned = isFirstEdition() ? undefined : new ReturnedValues();
  const results = commands.map((command: KeyValueWrite) => {
    const result = write(cells, command);
    if (command.op === "get") returned?.add(result);
    else if (command.op === "cas") returned?.add((result as CompareAndSwapResult).value);
    return result;
  });
  return { ok: true, results, conflict: undefined };
}

function scan(cells: Cells, range: KeyValueRange): KeyValuePage {
  const { prefix = "", from = "", to } = range;
  const pageSize = pageSizeOf(range);
  if (!Number.isInteger(pageSize) || pageSize < 1 || pageSize > MAX_PAGE) {
    throw new Error(`scan: pageSize: expected an integer from 1 to ${MAX_PAGE}, got ${inspect(pageSize)}`);
  }
  for (const [name, value] of Object.entries({ prefix, from, to })) checkText("scan", name, value);
  const entries: KeyValueEntry[] = [];
  let bytes = 0;
  // biome-ignore lint/complexity/useMathMinMax: these are strings, for which `Math.max` gives NaN.
  for (const cell of beginningWith(cells, from > prefix ? from : prefix, prefix)) {
    const { key } = cell;
    if (to !== undefined && key >= to) break;
    if (entries.length >= pageSize || bytes > LISTING_BYTES) return { entries, next: key };
    const entry = entryOf(cell);
    entries.push(entry);
    bytes += key.length + sizeOf(entry.value);
  }
  return { entries, next: undefined };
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
  return cell.entry?.() ?? cell;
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
function put(cells: WritableCells, key: string, value: unknown, before: Cell | undefined): number {
  const version = 1 + (before?.version ?? versionBeforeCreation(cells));
  cells.set(key, { key, value, version });
  return version;
}

/** The version that the first one of a new entry follows. */
export function versionBeforeCreation(cells: WritableCells): number {
  return isFirstEdition() ? 0 : cells.deletedVersion;
}

function remove(cells: WritableCells, key: string, version: number): void {
  if (!isFirstEdition() && version > cells.deletedVersion) cells.deletedVersion = version;
  cells.set(key, undefined);
}

/** A hash of all entries. Each entry is re-encoded, so that the hash does not depend on how the map was built. */
function digest(cells: Cells): string {
  const hash = createHash("sha256");
  const all = rows([cells.size, 0, FORMER_FORMAT], cells.from(""), (cell) => packRow(entryOf(cell)));
  for (const chunk of joinRows(all)) hash.update(chunk);
  return hash.digest("hex");
}

/** The format of the map's snapshots. */
const SNAPSHOT_FORMAT = 4;
/** The format whose header lacks `deletedVersion`. Those before it had other rows. */
const FORMER_FORMAT = 3;

/** What a snapshot has besides its entries. */
interface Head {
  /** The number of entries. */
  readonly count: number;
  /** The index of the last command. */
  readonly index: number;
  /** See {@link WritableCells.deletedVersion}. */
  readonly deletedVersion: number;
}

/** The chunks of a snapshot. The first row is the header, and one row per entry follows. */
export function chunks(cells: Iterable<Cell>, { count, index, deletedVersion }: Head): Iterable<Uint8Array> {
  return joinRows(rows([count, index, SNAPSHOT_FORMAT, deletedVersion], cells, keptRow));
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
  const [count, index, format, recorded] = Array.isArray(head) ? (head as number[]) : [];
  const deletedVersion = format === SNAPSHOT_FORMAT ? recorded : format === FORMER_FORMAT ? index : undefined;
  if (count === undefined || index === undefined || deletedVersion === undefined) {
    const expected = `expected ${FORMER_FORMAT} or ${SNAPSHOT_FORMAT}`;
    throw new Error(`a snapshot of the map of format ${inspect(format)}, ${expected}: its header is ${inspect(head)}`);
  }
  return { count, index, deletedVersion };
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

function unknownOp(input: never, known: string): Error {
  return new Error(`op: expected ${known}, got ${inspect((input as { op?: unknown }).op)}`);
}
