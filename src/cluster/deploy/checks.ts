/** What a start of a user's state machine checks. The option `checkReplay` turns all of it off. */
export interface DeployChecks {
  /** Whether commands that other code has accepted under the same version are refused. */
  readonly code: boolean;
  /** Whether the data of a machine with other names is refused. */
  readonly names: boolean;
  /** Whether the peers record their results, and compare their next replay with them. */
  readonly results: boolean;
}

/**
 * Parses the option `checkReplay`.
 * @param isLasting whether the peers have a directory that outlives them. Otherwise they record no results.
 */
export function checksOf(checkReplay: boolean, isLasting = false): DeployChecks {
  return { code: checkReplay, names: checkReplay, results: checkReplay && isLasting };
}
