import type { ReplayCheck } from "../../cluster/deploy/replay/replay-check.ts";
import { digestOutcome } from "../../cluster/deploy/replay/result-digest.ts";
import type { Replica } from "../../cluster/replica/replica.ts";
import type { ResultRanges } from "../../cluster/replica/result-ranges.ts";
import type { IdleSnapshots } from "./idle-snapshots.ts";

/** What follows the commands of a user's state machine. */
export interface CommandObservers {
  readonly replayCheck?: ReplayCheck | undefined;
  readonly results?: ResultRanges | undefined;
  readonly idle?: IdleSnapshots | undefined;
}

/**
 * Connects the observers to a replica, so that each result is digested once. Only the replay check gets the commands
 * that other code has accepted. No client waits for their results, and a snapshot would bar the return to that code.
 */
export function observeCommands(replica: Replica, { replayCheck, results, idle }: CommandObservers): void {
  if ((replayCheck ?? results ?? idle) === undefined) return;
  // All commands of a term follow the same version mark.
  let term = { number: -1, isOwn: false };
  replica.observer = {
    executed(outcome, at) {
      const digest = digestOutcome(outcome);
      replayCheck?.executed(digest, outcome.threw !== undefined, at);
      if (at.term !== term.number) term = { number: at.term, isOwn: isOwnMarkInForce(replica) };
      if (!term.isOwn) return;
      results?.executed(digest, at);
      idle?.executed(at.index);
    },
    applied: (index) => replayCheck?.applied(index),
  };
}

function isOwnMarkInForce({ applied, declaration }: Replica): boolean {
  return applied.commandVersion === declaration.version && applied.commandCode === declaration.code;
}
