import type { State } from "../../state/state.ts";
import type { Outcome } from "./compare.ts";
import type { FieldUses } from "./field-uses.ts";
import type { Findings } from "./probe.ts";

/*
 * This folder is frozen. Its runs, its fork and its reading of the source serve released programs, and get no further
 * case: any other rule would change what one of them stores. The manual's rule avoids the need for them, and a
 * migration that breaks it gets a warning.
 *
 * Some migrations need the items of `old` to be copies, and others need them to be those of `this`. The two differ in
 * value only if an item is written to. So `migrate` may be undone and run again, in these steps:
 *
 *     first    It gets copies. The run stands if it needs none of the other steps.
 *     probe    It gets objects that record writes. A write may restore the former value, which no comparison shows.
 *     shared   It gets the items of `this`. The run stands, unless it fails or changes what a probe cannot watch.
 *     last     The run stands.
 *
 * The order matters: if items are shared and written to, a loop over `old` may never end.
 */

/** One run of `migrate`. Its lists name kept fields that `migrate` reads from `old`. */
export interface Run {
  readonly step: "first" | "probe" | "shared" | "last";
  /** The fields whose items are shared. In a probe, they are the candidates for that. */
  readonly items: readonly string[];
  /** The searched fields that share only their items. */
  readonly narrowed: readonly string[];
  /** The fields in which a probe also watches the objects other than copied items. */
  readonly watched: readonly string[];
  /** The fields that get the warning because of an earlier run. */
  readonly unreliable: readonly string[];
  /** Whether the first run has failed, so that there is none to fall back to. */
  readonly hasFailed: boolean;
  /** What the first run has read, if it has locked `old` and stored it. Only an unobserved `old` allows that. */
  readonly reads?: ReadonlySet<string> | undefined;
}

/** What a run other than a probe has done. */
interface Result {
  /** The kept fields that it has read from `old`. */
  readonly kept: readonly Outcome[];
  /** The fields whose items it may have reached through `this`. In the others, it cannot tell an item from its copy. */
  readonly obtained: readonly string[];
  /** Whether it has thrown, or has a conflict. */
  readonly hasFailed: boolean;
  readonly hasConflict: boolean;
  readonly reads: Run["reads"];
}

/** Undoes a run. Its message is seen only if that is impossible. */
export class Rerun extends Error {
  readonly next: Run;

  constructor(next: Run) {
    super("migrate() has changed the object in a way that cannot be undone");
    this.next = next;
  }
}

const FIRST: Run = { step: "first", items: [], narrowed: [], watched: [], unreliable: [], hasFailed: false };

/** Runs a transaction, and repeats it until the run of `migrate` in it stands. */
export function transactRuns(state: State, work: (run: Run) => void, run = FIRST): void {
  try {
    state.transact(() => work(run), false);
  } catch (thrown) {
    if (!(thrown instanceof Rerun) || !state.isSound) throw thrown;
    transactRuns(state, work, thrown.next);
  }
}

/** @returns the next run, or undefined if this one stands. */
export function afterRun(run: Run, result: Result, uses: FieldUses): Run | undefined {
  if (run.step === "first") return afterFirst(result, uses);
  return run.step === "shared" ? afterShared(run, result) : undefined;
}

function afterFirst(
  { kept, obtained, hasFailed, hasConflict, reads }: Result,
  { touched, refilled }: FieldUses,
): Run | undefined {
  const fieldsWhere = (test: (outcome: Outcome) => boolean) => kept.filter(test).map(({ field }) => field);
  // A search needs only the items. The record around the list was shared too, so `old` had nothing to refill it from.
  const narrowed = fieldsWhere(({ field, isEmptied }) => isEmptied && refilled.includes(field));
  const items = fieldsWhere(
    ({ copiedItems }) => copiedItems === "unchanged" || (copiedItems === "changed" && hasConflict),
  ).filter((field) => obtained.includes(field));
  // This probe only decides on a warning. A migration that merely reads a record of `old` is spared the further runs.
  const watched = fieldsWhere(({ field, mayBeRestored }) => mayBeRestored && touched.includes(field) && !hasFailed);
  // A migration that succeeds only with shared items depends on what `old` shares.
  const unreliable = fieldsWhere(({ field, isEdited }) => isEdited || (hasFailed && items.includes(field)));
  const next = { items, narrowed, watched, unreliable, hasFailed, reads };
  if (items.length > 0 || watched.length > 0) return { ...next, step: "probe" };
  if (narrowed.length > 0) return { ...next, step: "shared" };
  return reads === undefined ? undefined : { ...next, step: "last" };
}

/** @param hasThrown whether the probe has thrown, and so may have stopped before a write. */
export function afterProbe(run: Run, { edited, withWrittenItems, mayLoop }: Findings, hasThrown: boolean): Run {
  const mayShare = (field: string) => (run.hasFailed ? !mayLoop : !hasThrown && !withWrittenItems.includes(field));
  const items = run.items.filter(mayShare);
  const unreliable = [...run.unreliable, ...edited, ...run.items.filter((field) => !mayShare(field))];
  return { ...run, step: items.length > 0 || run.narrowed.length > 0 ? "shared" : "last", items, unreliable };
}

/** @returns a repetition of the first run, or undefined if the shared one stands. */
function afterShared(run: Run, { kept, hasFailed }: Result): Run | undefined {
  const hasOpaqueEdit = kept.some(({ field, hasOpaqueEdit }) => hasOpaqueEdit && run.items.includes(field));
  if (run.hasFailed || !(hasFailed || hasOpaqueEdit)) return undefined;
  return { ...run, step: "last", items: [], narrowed: [], unreliable: [...run.unreliable, ...run.items] };
}
