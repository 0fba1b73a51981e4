import { CannotApply } from "../../../../machine/apply.ts";
import type { StateWriter } from "../../../../machine/state-machine.ts";
import { OPENED } from "../../store/keys.ts";
import { STORE_FORMAT, type UpgradeStep } from "../../store/protocol.ts";
import { isIndexingOrigins } from "../../store/work/task-origins.ts";
import { openedFormat, rulesOf } from "./rules.ts";
import { buildHeldIndex, buildOriginIndex, indexCancelledTasks } from "./work-indexes.ts";

/** Turns on the rules of a format, and builds the indexes that they maintain. @returns whether those are complete. */
export function applyUpgradeStep(state: StateWriter, [, format]: UpgradeStep): boolean {
  // The commands that follow may be unknown, and a failed command would be skipped.
  if (format > STORE_FORMAT) throw new CannotApply(laterFormat(format));
  const opened = openedFormat(state);
  const [before, wanted] = [rulesOf(opened), rulesOf(format)];
  if (wanted.indexesCancelled && !before.indexesCancelled) indexCancelledTasks(state);
  if (wanted.indexesOrigins) buildOriginIndex(state, !before.indexesOrigins);
  state.put(OPENED, Math.max(opened, format));
  return buildHeldIndex(state) && !isIndexingOrigins(state);
}

function laterFormat(format: number): string {
  return `a newer version of flotilla has stored objects in format ${format}, which this process cannot read: upgrade it`;
}
