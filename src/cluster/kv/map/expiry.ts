import { isFirstEdition, isSinceFourthEdition } from "../../../machine/release/edition.ts";
import type { Cell, Cells, Deadline, WritableCells } from "./cells.ts";
import { removeCell } from "./cells.ts";
import { MAX_TTL_MS } from "./key-value-types.ts";

/*
 * Keys with a deadline. Only the log's time decides, so all peers agree, and a clock that is set back changes nothing.
 *
 * A command treats the keys that are due at its time as absent. Once it has succeeded, it may remove a few of them, in the
 * order of their deadlines. If more remain, it stores its time as `expiredAt`, and queries hide what was due by then. A
 * query reads no clock. The cluster proposes a `sweep` soon after each deadline; see client/sweeper.ts. A `KvClient` that
 * meets a deadline which has passed does not wait for that: it proposes one itself, and asks again.
 *
 * Invariant: a key that one command has treated as absent is absent for all later commands and queries.
 */

/** See {@link removalsAfter}. */
const REMOVED_BY_COMMAND = 2;
/** A `sweep` removes this many. */
export const REMOVED_BY_SWEEP = 256;

/** The cluster sweeps at multiples of this many milliseconds, so that close deadlines share one entry of the log. */
const SWEEP_EVERY_MS = 100;

/** Enough hexadecimal digits for any safe integer. */
const DEADLINE_DIGITS = 14;

/** The key of a deadline in an index. Such keys sort by time, and then by the entry's key. */
export function deadlineKey(expiresAt: number, key = ""): string {
  return expiresAt.toString(16).padStart(DEADLINE_DIGITS, "0") + key;
}

/** The inverse of {@link deadlineKey}. @param start the length of a prefix before it. */
export function deadlineOf(indexed: string, start = 0): Deadline {
  const end = start + DEADLINE_DIGITS;
  return { expiresAt: Number.parseInt(indexed.slice(start, end), 16), key: indexed.slice(end), indexed };
}

/** What a command has written. */
export interface Writes {
  readonly writes: number;
  /** How many of the writes have left their key with a deadline. */
  readonly deadlines: number;
}

/**
 * How many due keys a command other than `sweep` removes. That is at least one for each deadline that it has written, so due keys
 * cannot pile up. Of the commands that share a time, only the first removes more, so a backlog hardly slows a heavy load.
 *
 * It must not change within an edition, since the versions of new keys depend on the keys that have been removed.
 */
export function removalsAfter({ writes, deadlines }: Writes, cells: Cells, time: number): number {
  return isSinceFourthEdition() && time === cells.expiredAt ? deadlines : REMOVED_BY_COMMAND + writes;
}

/** Removes up to `limit` of the keys that are due at `time`, and hides the others from queries. @returns those removed. */
export function removeDue(cells: Cells & Expiring & WritableCells, time: number, limit: number): Deadline[] {
  const first = cells.firstDeadlines(limit + 1);
  const due = first.slice(0, limit).filter(({ expiresAt }) => expiresAt <= time);
  const version = cells.drop(due);
  if (!isFirstEdition() && version > 0 && version > cells.deletedVersion) cells.deletedVersion = version;
  cells.firstDeadline = first[due.length]?.expiresAt ?? Number.POSITIVE_INFINITY;
  if (cells.firstDeadline <= time) cells.expiredAt = time;
  return due;
}

/** The time by which a command treats keys as due. It never precedes that by which an earlier one has. */
export function commandTime(cells: Cells, firstDeadline: number, time: number): number {
  return firstDeadline === Number.POSITIVE_INFINITY ? time : Math.max(time, cells.expiredAt);
}

/** Whether a value is a valid `ttlMs`. */
export function isTtl(ttlMs: unknown): ttlMs is number {
  return typeof ttlMs === "number" && ttlMs > 0 && ttlMs <= MAX_TTL_MS;
}

/** The deadline that a command gives a key at its {@link commandTime}. */
export function deadlineAt(time: number, ttlMs: number): number {
  return Math.ceil(time) + Math.ceil(ttlMs);
}

/** When the cluster should sweep next; Infinity if no key has a deadline. */
export function nextSweep({ firstDeadline }: Cells): number {
  return Math.ceil(firstDeadline / SWEEP_EVERY_MS) * SWEEP_EVERY_MS;
}

/** What only {@link removeDue} does to {@link Cells}. */
export interface Expiring {
  firstDeadline: number;
  expiredAt: number;
  /** The first `count` deadlines, in order, or all if there are fewer. */
  firstDeadlines(count: number): Deadline[];
  /** Removes the entries with these deadlines. @returns their highest version; 0 for none. */
  drop(due: readonly Deadline[]): number;
}

/** The entries as a query sees them. */
export function visibleCells(cells: Cells): Cells {
  const { firstDeadline } = cells;
  if (firstDeadline === Number.POSITIVE_INFINITY) return cells;
  const { expiredAt } = cells;
  if (firstDeadline > expiredAt) return cells;
  return {
    firstDeadline,
    expiredAt,
    deadlines: () => cells.deadlines(),
    get size() {
      let size = cells.size;
      for (const { expiresAt } of cells.deadlines()) {
        if (expiresAt > expiredAt) break;
        size--;
      }
      return size;
    },
    get(key) {
      const cell = cells.get(key);
      return isDue(cell, expiredAt) ? undefined : cell;
    },
    from: (from) => Iterator.from(cells.from(from)).filter((cell) => !isDue(cell, expiredAt)),
  };
}

/** The entries as a command sees them while some may be due. Reading changes nothing, since the command may throw. */
export class LiveCells implements WritableCells {
  readonly #cells: WritableCells;
  readonly #time: number;
  /** The highest version of the due keys that the command has met. A new entry must begin above it. */
  #dueVersion = 0;

  constructor(cells: WritableCells, time: number) {
    this.#cells = cells;
    this.#time = time;
  }

  get deletedVersion(): number {
    return Math.max(this.#cells.deletedVersion, this.#dueVersion);
  }

  set deletedVersion(version: number) {
    this.#cells.deletedVersion = version;
  }

  get(key: string): Cell | undefined {
    const cell = this.#cells.get(key);
    if (cell === undefined || !isDue(cell, this.#time)) return cell;
    this.#dueVersion = Math.max(this.#dueVersion, cell.version);
    return undefined;
  }

  /** A due entry is removed first, so that watches see it expire. */
  set(key: string, cell: Cell | undefined, isRenewal?: boolean): void {
    const before = this.#cells.get(key);
    if (before !== undefined && isDue(before, this.#time)) removeCell(this.#cells, key, before.version);
    this.#cells.set(key, cell, isRenewal);
  }

  /** Call it once the command has succeeded. Its deletions have relied on the due keys' version, but those may remain. */
  recordDueVersion(): void {
    if (this.#dueVersion > 0) this.#cells.deletedVersion = this.deletedVersion;
  }
}

/** Whether the deadline of an entry has come at this time. */
export function isDue(entry: Pick<Cell, "expiresAt"> | undefined, time: number): boolean {
  const expiresAt = entry?.expiresAt;
  return expiresAt !== undefined && expiresAt <= time;
}
