import { type IsExpendable, isAllExpendable } from "../../machine/expendable.ts";
import type { Raft } from "../../raft/raft.ts";

const MAX_BYTES = 1 << 20;

/**
 * Bounds the entries from `from` to the commit index that are not expendable; see `ArchivedLog.required`. Those that it
 * cannot read at once count as required.
 * @returns an index after which all of them are expendable; 0 if none is required.
 */
export function lastRequired(
  { log, commitIndex }: Pick<Raft, "log" | "commitIndex">,
  from: number,
  isExpendable: IsExpendable,
): number {
  if (from > commitIndex) return 0;
  if (from < log.firstIndex) return commitIndex;
  const batches = log.read(from, commitIndex, MAX_BYTES);
  if (batches.at(-1)?.lastIndex !== commitIndex) return commitIndex;
  return batches.findLast((batch) => !isAllExpendable(batch, isExpendable))?.lastIndex ?? 0;
}
