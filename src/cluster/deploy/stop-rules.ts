// A clean stop leaves a user's state machine nothing to replay, so that the next start may run other code.

/** What decides whether a cluster with a user's state machine takes a snapshot when it stops. */
export interface StopFacts {
  readonly snapshotEvery: number;
  /** Whether the stop removes the directory. */
  readonly isTemporary: boolean;
  /** Whether an attached release could not take over without the snapshot. */
  readonly isDemanded: boolean;
  /** Whether this run has accepted a command, or has found commands of its own version to replay. */
  readonly hasOwnCommands: boolean;
  /** Whether the stores had neither a state nor a command at the start. */
  readonly wasEmpty: boolean;
}

/** A release that has accepted no command takes no snapshot, since the previous release would refuse that. */
export function takesStopSnapshot(facts: StopFacts): boolean {
  if (facts.isDemanded) return facts.hasOwnCommands || !facts.wasEmpty;
  return facts.hasOwnCommands && facts.snapshotEvery > 0 && !facts.isTemporary;
}
