import { afterDelete, type KeyState } from "./key-state.ts";

/*
 * A history's clock is not the log's, so a key with a deadline may expire before any operation. Not every output tells
 * whether it has. So the state of a key is the set of all that the operations so far allow.
 */

/**
 * Applies an operation to every possible state of a key, with and without its expiry.
 * @param keyOf is equal exactly for equal states.
 * @param cap see `afterWrite`.
 * @returns undefined if the operation is possible in none.
 */
export function stepPossible(
  state: KeyState,
  step: (one: KeyState) => KeyState | undefined,
  keyOf: (one: KeyState) => string,
  cap: number,
): KeyState | undefined {
  if (state.or === undefined && !state.hasDeadline) return step(state);
  const { or = [], ...first } = state;
  const before = [first, ...or].flatMap((one) => (one.hasDeadline ? [one, afterDelete(one, cap)] : [one]));
  const after = new Map(before.flatMap((one) => step(one) ?? []).map((one) => [keyOf(one), one]));
  const [head, ...rest] = [...after.keys()].sort().map((key) => after.get(key) as KeyState);
  return head === undefined || rest.length === 0 ? head : { ...head, or: rest };
}

/** The state with or without a deadline. */
export function withDeadline(state: KeyState, hasDeadline: boolean | undefined): KeyState {
  if (Boolean(hasDeadline) === Boolean(state.hasDeadline)) return state;
  const { hasDeadline: _, ...plain } = state;
  return hasDeadline ? { ...plain, hasDeadline } : plain;
}
