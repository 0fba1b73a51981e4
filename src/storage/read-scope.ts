/** The callbacks to run at the end of the current scope. Undefined outside a scope. */
let atEnd: Set<() => void> | undefined;

/**
 * Calls `read` in a scope in which a store may share one read transaction. `read` must be synchronous and must not
 * write.
 */
export function inReadScope<Result>(read: () => Result): Result {
  if (atEnd !== undefined) return read();
  const ends = new Set<() => void>();
  atEnd = ends;
  try {
    return read();
  } finally {
    atEnd = undefined;
    for (const end of ends) end();
  }
}

/**
 * Schedules `end` to run once at the end of the current scope.
 * @returns false if there is no scope.
 */
export function deferToScope(end: () => void): boolean {
  return atEnd?.add(end) !== undefined;
}
