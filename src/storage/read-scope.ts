/** What is to be done at the end of the present scope. Undefined outside of one. */
let atEnd: Set<() => void> | undefined;

/** Calls `read`, within which a store may use one read transaction for all its reads. It must be synchronous and must not write. */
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

/** Has `end` called once at the end of the present scope. @returns false if there is none. */
export function deferToScope(end: () => void): boolean {
  return atEnd?.add(end) !== undefined;
}
