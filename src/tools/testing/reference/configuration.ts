import type { Configuration } from "./trace.ts";

/** Whether these servers include more than half of the voters. Other servers do not count (dissertation 4.2.1). */
export function isMajorityOf({ voters }: Configuration, servers: Iterable<string>): boolean {
  return 2 * new Set([...servers].filter((id) => voters.includes(id))).size > voters.length;
}

/** A text that is the same for exactly the equal configurations. The order of servers does not matter. */
export function describeConfiguration({ voters, learners = [], removed = [] }: Configuration): string {
  const list = (ids: readonly string[]) => `[${ids.toSorted().join(", ")}]`;
  return `voters ${list(voters)}, learners ${list(learners)}, removed ${list(removed)}`;
}

export function isSameConfiguration(one: Configuration, other: Configuration | undefined): boolean {
  return other !== undefined && describeConfiguration(one) === describeConfiguration(other);
}
