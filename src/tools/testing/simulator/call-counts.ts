/** How many commands or queries were answered. The `reads` of objects are queries, and their other methods commands. */
export interface CallCounts {
  /** How many returned a result. */
  succeeded: number;
  /** How many threw an error. */
  threw: number;
  /** How often each of the first 50 distinct errors was thrown. */
  readonly errors: { readonly error: string; count: number }[];
}

const MAX_ERRORS = 50;

/** New counts, all 0. */
export function noCalls(): Record<"commands" | "queries", CallCounts> {
  return { commands: { succeeded: 0, threw: 0, errors: [] }, queries: { succeeded: 0, threw: 0, errors: [] } };
}

/** The result of a run in which nothing has happened. */
export function emptyResult(seed: number) {
  const sizes = { seconds: 0, turns: 0, packets: 0, completed: 0, committed: 0 };
  return { seed, hash: "", ...sizes, deaths: {}, ...noCalls(), violation: undefined };
}

/** Counts one call. @param error what it threw, if anything. */
export function countCall(counts: CallCounts, error?: string): void {
  if (error === undefined) counts.succeeded++;
  else addCounts(counts, { succeeded: 0, threw: 1, errors: [{ error, count: 1 }] });
}

/** Adds the second counts to `sum`. */
export function addCounts(sum: CallCounts, { succeeded, threw, errors }: CallCounts): void {
  sum.succeeded += succeeded;
  sum.threw += threw;
  for (const { error, count } of errors) {
    const known = sum.errors.find((other) => other.error === error);
    if (known !== undefined) known.count += count;
    else if (sum.errors.length < MAX_ERRORS) sum.errors.push({ error, count });
  }
}

/** Names the commonest error if every call threw. Undefined otherwise. @param kind what to call one, such as "query". */
export function describeAllThrown(kind: string, { succeeded, errors }: CallCounts): string | undefined {
  const [commonest] = errors.toSorted((one, other) => other.count - one.count);
  return commonest && succeeded === 0 ? `every ${kind} threw, most often ${commonest.error}` : undefined;
}
