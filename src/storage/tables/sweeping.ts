import type { MachinePointer } from "./layout.ts";
import type { LogBounds } from "./log-records.ts";
import { otherSide, planSideRemoval, sideOf } from "./machine-records.ts";
import type { NumberedTable, ReadableRecords, RecordWrite, Table } from "./records.ts";
import { keyAfterSnapshot, type SnapshotBounds } from "./snapshot-records.ts";

/** Which records of each table are in use. `planSweep` removes all others incrementally. */
export interface Bounds {
  readonly log: LogBounds;
  readonly snapshots: SnapshotBounds;
  readonly machine: MachinePointer | null;
}

/** The tables that can have unused records. */
export type SweptTable = Exclude<Table, "meta">;

/**
 * The minimum number of unused records that a commit removes, if that many exist. It is lower for chunks, which are
 * large.
 */
const MIN_REMOVALS: Readonly<Record<SweptTable, number>> = { log: 128, terms: 128, snapshot: 16, machine: 1_024 };

/** After a store was opened, each table may have unused records from before. */
export const SWEPT_TABLES: ReadonlySet<SweptTable> = new Set(["log", "terms", "snapshot", "machine"] as const);

/** The tables that get unused records when a save changes the bounds. It never changes the side of the state. */
export function tablesWithUnused(before: Bounds, after: Bounds): SweptTable[] {
  const tables: SweptTable[] = [];
  if (before.log.firstIndex !== after.log.firstIndex) tables.push("log");
  if (before.log.terms[0] !== after.log.terms[0]) tables.push("terms");
  const [old, next] = [before.snapshots, after.snapshots];
  if (old.stagedFrom !== next.stagedFrom || old.pointer?.firstKey !== next.pointer?.firstKey) tables.push("snapshot");
  return tables;
}

/**
 * Removes some unused records: of the log and of snapshots at least twice as many as the commit adds, so that the
 * backlog shrinks.
 * @param tables the tables that may have unused records.
 * @param bounds the bounds before the commit.
 * @param added the commit's other writes, which must not touch unused records.
 * @returns the removals, and the tables that may still have unused records afterwards.
 */
export function planSweep(
  records: ReadableRecords,
  tables: ReadonlySet<SweptTable>,
  bounds: Bounds,
  added: readonly RecordWrite[],
): { writes: RecordWrite[]; tables: Set<SweptTable> } {
  const writes: RecordWrite[] = [];
  const remaining = new Set<SweptTable>();
  for (const table of tables) {
    const growth = added.reduce((sum, write) => sum + (write.table === table && write.value !== undefined ? 1 : 0), 0);
    if (table === "machine") {
      // A commit that changes this table bypasses the journal, which a save of the log must not do.
      const limit = added.length > 0 && growth === 0 ? 0 : Math.max(MIN_REMOVALS.machine, growth);
      const found = limit === 0 ? [] : planSideRemoval(records, otherSide(sideOf(bounds.machine)), limit + 1);
      if (limit === 0 || found.length > limit) remaining.add(table);
      for (const write of found.slice(0, limit)) writes.push(write);
      continue;
    }
    let budget = Math.max(MIN_REMOVALS[table], 2 * growth);
    for (const [from, to] of unusedRanges(table, bounds)) {
      if (from >= to) continue;
      const keys = records.keysFrom(table, from, budget + 1).filter((key) => key < to);
      if (keys.length > budget) remaining.add(table);
      for (const key of keys.slice(0, budget)) writes.push({ table, key, value: undefined });
      budget -= Math.min(budget, keys.length);
    }
  }
  return { writes, tables: remaining };
}

/** The keys of unused records, as ranges that do not include their ends. */
function unusedRanges(
  table: NumberedTable,
  { log, snapshots }: Pick<Bounds, "log" | "snapshots">,
): [from: number, to: number][] {
  if (table === "log") return [[0, log.firstIndex + log.shift]];
  if (table === "terms") return [[0, (log.terms[0]?.firstIndex ?? 0) + log.shift]];
  const { pointer, stagedFrom } = snapshots;
  return [
    [0, pointer?.firstKey ?? 0],
    [keyAfterSnapshot(pointer), stagedFrom],
  ];
}
