import { blindDelete } from "../../../../machine/built-in-writer.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { ACTIVITY_WRITERS, activityPrefix, integerAt, sortable } from "../keys.ts";
import { bounded, matching } from "./figures.ts";
import {
  type ActivityPage,
  type ActivityQuery,
  type AddActivity,
  type Figures,
  oldestKept,
  type Step,
} from "./format.ts";

/** How many writers the store remembers. One that it has forgotten could add a repeated command twice. */
const MAX_WRITERS = 256;
/** A page ends with the step that brings the figures which it has read to this number. */
const PAGE_FIGURES = 4_096;

/** Each with the number of its last command, the most recent last. */
type Writers = readonly (readonly [writer: string, sequence: number])[];

export function addActivity(state: StateWriter, [, writer, sequence, now, steps]: AddActivity): void {
  if (sequence <= sequenceOf(state, writer)) return;
  const others = writersIn(state).filter(([other]) => other !== writer);
  state.put(ACTIVITY_WRITERS, [...others, [writer, sequence]].slice(-MAX_WRITERS));
  for (const [resolution, at, figures] of steps) {
    const prefix = activityPrefix(resolution);
    const stored = state.get(prefix + sortable(at)) as Figures[] | undefined;
    if (stored === undefined) {
      // Each new step replaces one that has expired, so a clock that is far ahead cannot remove all of them at once.
      const [expired] = state.entries({ from: prefix, to: prefix + sortable(oldestKept(resolution, now)) });
      if (expired !== undefined) blindDelete(state, expired[0]);
    }
    state.put(prefix + sortable(at), bounded([...(stored ?? []), ...figures]));
  }
}

export function readActivity(state: StateReader, query: ActivityQuery): ActivityPage {
  const { resolution, from, to, writer } = query;
  const [prefix, sequence] = [activityPrefix(resolution), sequenceOf(state, writer)];
  const steps: Step[] = [];
  let read = 0;
  for (const [key, stored] of state.entries({ prefix, from: prefix + sortable(from) })) {
    const at = integerAt(key, prefix.length);
    if (at >= to) break;
    if (read >= PAGE_FIGURES) return { steps, next: at, sequence };
    read += (stored as Figures[]).length;
    steps.push([resolution, at, matching(stored as Figures[], query)]);
  }
  return { steps, next: undefined, sequence };
}

function writersIn(state: StateReader): Writers {
  return (state.get(ACTIVITY_WRITERS) as Writers | undefined) ?? [];
}

function sequenceOf(state: StateReader, writer: string): number {
  return writersIn(state).find(([other]) => other === writer)?.[1] ?? 0;
}
