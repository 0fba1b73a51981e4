/**
 * The state of one key of the key-value map. A new entry begins above the deleted versions of all keys, which the
 * operations on one key do not show. So its version is only a lower bound, until an operation reveals it.
 */
export interface KeyState {
  /** Null if the key is absent. */
  readonly value: unknown;
  /** 0 if the key is absent. */
  readonly version: number;
  /** Present if `version` is a lower bound. */
  readonly orHigher?: true;
  /** The higher versions that are ruled out, in ascending order. Default: none. */
  readonly except?: readonly number[];
  /** For an absent key: a version that it has reached before. Default 0. */
  readonly deleted?: number;
  /** Present if the key may expire; see expiring-key.ts. It is the `expiresAt` once an operation has revealed that. */
  readonly deadline?: number | "unread";
  /** The other states that the key may have instead. Default: none. */
  readonly or?: readonly KeyState[];
}

export const ABSENT: KeyState = { version: 0, value: null };

/** The state after a write. @param cap the highest version that is distinguished: it also stands for all higher ones. */
export function afterWrite(state: KeyState, value: unknown, cap: number): KeyState {
  if (state.version === 0) return atLeast(value, (state.deleted ?? 0) + 1, [], cap);
  if (!state.orHigher) return { version: Math.min(state.version + 1, cap), value };
  const except = state.except?.map((version) => version + 1) ?? [];
  return atLeast(value, state.version + 1, except, cap);
}

/** The state after a deletion. @param cap as for {@link afterWrite}. */
export function afterDelete(state: KeyState, cap: number): KeyState {
  if (state.version === 0) return state;
  const deleted = Math.min(state.version, cap - 1);
  return deleted === 0 ? ABSENT : { ...ABSENT, deleted };
}

/** The state, given that it has this version. Undefined if it cannot have it. */
export function withVersion(state: KeyState, version: number): KeyState | undefined {
  const { value, orHigher, except } = state;
  if (!orHigher) return version === state.version ? state : undefined;
  return version >= state.version && !except?.includes(version) ? { version, value, ...deadlineOf(state) } : undefined;
}

/** The state, given that it does not have this version. Undefined if it must have it. */
export function withoutVersion(state: KeyState, version: number, cap: number): KeyState | undefined {
  if (withVersion(state, version) === undefined) return state;
  if (!state.orHigher) return undefined;
  const except = [...(state.except ?? []), version].sort((one, other) => one - other);
  return { ...atLeast(state.value, state.version, except, cap), ...deadlineOf(state) };
}

function deadlineOf({ deadline }: KeyState): Pick<KeyState, "deadline"> | undefined {
  return deadline === undefined ? undefined : { deadline };
}

/** A string that is equal for states that allow the same versions. */
export function versionsKey({ version, orHigher, except = [], deleted }: KeyState): string {
  if (orHigher) return `${version}+${except.join()}`;
  return deleted === undefined ? `${version}` : `-${deleted}`;
}

function atLeast(value: unknown, lowest: number, except: readonly number[], cap: number): KeyState {
  let version = lowest;
  while (except.includes(version)) version++;
  if (version >= cap) return { version: cap, value };
  const higher = except.filter((other) => other > version && other < cap);
  return higher.length === 0 ? { version, orHigher: true, value } : { version, orHigher: true, except: higher, value };
}
