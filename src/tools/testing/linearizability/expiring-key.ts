import { afterDelete, type KeyState } from "./key-state.ts";

/*
 * A history's clock is not the log's, which may jump, and a query shows a due key until the next command. So a key with a
 * deadline may expire before any operation. Not every output tells whether it has. So the state of a key is the set of
 * all that the operations so far allow.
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
  if (state.or === undefined && state.deadline === undefined) return step(state);
  const { or = [], ...first } = state;
  const before = [first, ...or].flatMap((one) => (one.deadline === undefined ? [one] : [one, afterDelete(one, cap)]));
  const after = new Map(before.flatMap((one) => step(one) ?? []).map((one) => [keyOf(one), one]));
  const [head, ...rest] = [...after.keys()].sort().map((key) => after.get(key) as KeyState);
  return head === undefined || rest.length === 0 ? head : { ...head, or: rest };
}

/** The state after its deadline was replaced, or removed. */
export function withDeadline(state: KeyState, deadline: KeyState["deadline"]): KeyState {
  if (deadline === state.deadline) return state;
  const { deadline: _, ...plain } = state;
  return deadline === undefined ? plain : { ...plain, deadline };
}

/**
 * The state, given that it has this deadline. Undefined if it cannot have it.
 * @param expiresAt null for none; undefined if the history does not say.
 */
export function withExpiresAt(state: KeyState, expiresAt: number | null | undefined): KeyState | undefined {
  if (expiresAt === undefined || expiresAt === (state.deadline ?? null)) return state;
  return expiresAt !== null && state.deadline === "unread" ? withDeadline(state, expiresAt) : undefined;
}
