/** The last entry of a log. */
export interface LogEnd {
  readonly lastTerm: number;
  readonly lastIndex: number;
}

/** Orders logs from the least to the most up to date (§5.4.1): by their last term, and then by their length. */
export function compareLogs(one: LogEnd, other: LogEnd): number {
  return one.lastTerm - other.lastTerm || one.lastIndex - other.lastIndex;
}
