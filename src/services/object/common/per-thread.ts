// A thread may hold several copies of flotilla: bundlers duplicate modules, and a hot reload re-evaluates them. State
// that the copies must share is attached to `process`, which is per thread.

/** The running call, as the functions that a method imports see it. A target is `this` or a result of `objectOf`. */
export interface Scope {
  emit(event: unknown): void;
  objectOf(Class: object, id: string): object;
  find(Class: object, index: string, options: object): object;
  idOf(target: object): string;
  dueTime(): Date | undefined;
  schedule(target: object, method: string, when: unknown, args: readonly unknown[]): string;
  unschedule(target: object, key: string): void;
  enqueue(queue: string, input: unknown, options: object): string;
  cancelTask(queue: string, key: string): void;
  deleteObject(target: object): void;
  eraseObject(target: object): void;
  /** The running code is about to call this method of an app or a handle. @throws TypeError, which fails the whole call. */
  onCallOfApp(called: string): void;
}

/** What a method needs of a `ReloadGroup`. */
export interface OpenDirectory {
  /** The class of the newest `open` that has taken the place of this one. */
  successorOf(Class: object): object | undefined;
}

interface PerThread {
  /** Undefined between calls. */
  scope: Scope | undefined;
  /** The directories that are open with classes that were given directly. See hot-reload.ts. */
  readonly opened: Map<string, OpenDirectory>;
  /** See open-apps.ts. Undefined until the first app opens. */
  apps?: Set<symbol>;
}

const KEY = Symbol.for("flotilla.objects");

export function perThread(): PerThread {
  const owner = process as { [KEY]?: PerThread };
  if (owner[KEY] === undefined) Object.defineProperty(owner, KEY, { value: { scope: undefined, opened: new Map() } });
  return owner[KEY] as PerThread;
}
