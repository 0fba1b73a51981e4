import { createHash } from "node:crypto";
import type { StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { type Gap, withGap } from "./events/positions.ts";
import { TIMELINE } from "./keys.ts";
import type { Begin } from "./protocol.ts";

// A timeline is what a store commits from one restore to the next. An executor begins one before it commits the first event
// or entry of a new, upgraded or restored store. From then on events are stored with ids, and after a restore their positions
// continue beyond a gap.

/** The restore with which the present timeline began, or empty; and the gaps that all restores have left. */
export type Timeline = readonly [restore: string, gaps: readonly Gap[]];

/** Undefined until the first {@link Begin}. */
export function timelineIn(state: StateReader): Timeline | undefined {
  return state.get(TIMELINE) as Timeline | undefined;
}

/** For queries: the cluster's latest `restore` if a {@link Begin} must name it before the next event, else undefined. */
export function timelineToBegin(state: StateReader, restore: string): string | undefined {
  return hasBegun(timelineIn(state), restore) ? undefined : restore;
}

/** Only the first command for each restore has an effect. @param last the number of the latest event. */
export function beginTimeline(state: StateWriter, [, , id, now, restore]: Begin, last: number): void {
  const timeline = timelineIn(state);
  if (hasBegun(timeline, restore)) return;
  const random = createHash("sha256").update(id).digest().readUIntBE(0, 6) / 2 ** 48;
  const gaps = restore === "" ? [] : withGap(timeline?.[1] ?? [], last, now, random);
  state.put(TIMELINE, [restore, gaps] satisfies Timeline);
}

function hasBegun(timeline: Timeline | undefined, restore: string): boolean {
  return timeline !== undefined && (restore === "" || restore === timeline[0]);
}
