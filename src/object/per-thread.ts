import type { Replicable } from "./types.ts";

// A thread may hold several copies of flotilla: bundlers duplicate modules, and a hot reload re-evaluates them. State
// that the copies must share is attached to `process`, which is per thread.

/** The running call, as the functions that a method imports see it. A target is `this` or a result of `objectOf`. */
export interface Scope {
  emit(event: unknown): void;
  objectOf(Class: Replicable, id: string): object;
  idOf(target: object): string;
  schedule(target: object, method: string, when: unknown, given: readonly unknown[]): string;
  unschedule(target: object, key: string): void;
  deleteObject(target: object): void;
}

interface PerThread {
  /** Undefined between calls. */
  scope: Scope | undefined;
  /** By a directory's real path: stops the objects that were last opened there with their classes. See hot-reload.ts. */
  readonly opened: Map<string, () => Promise<void>>;
}

const KEY = Symbol.for("flotilla.objects");

export function perThread(): PerThread {
  const owner = process as { [KEY]?: PerThread };
  if (owner[KEY] === undefined) Object.defineProperty(owner, KEY, { value: { scope: undefined, opened: new Map() } });
  return owner[KEY] as PerThread;
}
