import { joinRows } from "./join-rows.ts";
import { LargeState } from "./large-state.ts";
import { defineFields } from "./properties.ts";
import { SMALL_LENGTH, SmallState } from "./small-state.ts";
import type { Rules } from "./state.ts";
import { decodeFields, parseWhole } from "./whole.ts";

// Moves an object between one row and many. Both directions start from the stored text, and give the instance new values.
// Each throws if a codec fails to decode.

/**
 * A large object becomes small again at this length. This hysteresis keeps one near the limit from converting at each
 * call.
 */
export const SHRUNK_LENGTH = 0.75 * SMALL_LENGTH;

/** A large state whose open batch creates all rows of this small one. */
export function toLarge(text: string, instance: object, rules: Rules): LargeState {
  const state = new LargeState(instance, rules);
  const whole = parseWhole(text);
  // The rows are longer than the text, which was within the limit.
  state.transactWithoutLimit(() => {
    defineFields(instance, decodeFields(whole, instance, rules.classes));
    state.declare(whole);
  });
  state.changedLength = 0;
  return state;
}

/** A small state whose open batch creates the row of this large one. */
export function toSmall(large: LargeState, rules: Rules): SmallState {
  const rows = [...large.texts()].sort(([one], [other]) => (one < other ? -1 : 1));
  return SmallState.of(joinRows(rows, "in the cache"), large.instance, rules);
}
