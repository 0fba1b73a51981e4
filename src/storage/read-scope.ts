/** The callbacks to run at the end of the current scope. */
const atEnd: (() => void)[] = [];
let isInScope = false;

/**
 * Calls `read` in a scope in which a store may share one read transaction. `read` must be synchronous and must not
 * write to the store.
 */
export function inReadScope<Result>(read: () => Result): Result {
  if (isInScope) return read();
  isInScope = true;
  try {
    return read();
  } finally {
    isInScope = false;
    while (atEnd.length > 0) atEnd.pop()?.();
  }
}

/**
 * Schedules `end` to run once at the end of the current scope.
 * @returns false if there is no scope.
 */
export function deferToScope(end: () => void): boolean {
  if (isInScope && !atEnd.includes(end)) atEnd.push(end);
  return isInScope;
}
