// A thread may hold several copies of flotilla: bundlers duplicate modules, and a hot reload re-evaluates them. State
// that the copies must share is attached to `process`, which is per thread.

interface PerThread {
  /** Receives the events of the running method; undefined between calls. */
  emit: ((event: unknown) => void) | undefined;
  /** By a directory's real path: stops the object that was last opened there with its class. See hot-reload.ts. */
  readonly opened: Map<string, () => Promise<void>>;
}

const KEY = Symbol.for("flotilla.objects");

export function perThread(): PerThread {
  const owner = process as { [KEY]?: PerThread };
  if (owner[KEY] === undefined) Object.defineProperty(owner, KEY, { value: { emit: undefined, opened: new Map() } });
  return owner[KEY] as PerThread;
}
