// A thread may hold several copies of flotilla: bundlers duplicate modules, and a hot reload evaluates them again. What
// the copies must share hangs on `process`, of which each thread has its own.

interface PerThread {
  /** Takes the events of the method that is running; undefined between calls. */
  emit: ((event: unknown) => void) | undefined;
  /** By real path of a directory: ends the object that was last opened there with its class. See hot-reload.ts. */
  readonly opened: Map<string, () => Promise<void>>;
}

const KEY = Symbol.for("flotilla.objects");

export function perThread(): PerThread {
  const owner = process as { [KEY]?: PerThread };
  if (owner[KEY] === undefined) Object.defineProperty(owner, KEY, { value: { emit: undefined, opened: new Map() } });
  return owner[KEY] as PerThread;
}
