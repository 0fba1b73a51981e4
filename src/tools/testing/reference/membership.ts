import { describeConfiguration } from "./configuration.ts";
import { demand } from "./rules.ts";
import type { Server } from "./server.ts";
import type { Change, Configuration } from "./trace.ts";

/** AddServer and RemoveServer (dissertation Figure 4.1): checks that a leader may make a change. @returns the result. */
export function reconfigure(server: Server, change: Change): Configuration {
  const { log, commitIndex, currentTerm } = server;
  demand(server.isSettled, "oneChange", () => "it changes the membership, but the previous change is not committed");
  demand(
    log.termAt(commitIndex) === currentTerm,
    "ownTermFirst",
    () => `it changes the membership, but has committed nothing of term ${currentTerm}`,
  );
  const next = resultOf(log.configuration, change);
  demand(
    next !== undefined && server.isVoter,
    "validChange",
    () => `it accepts to ${change.type} ${change.peer}, with ${describeConfiguration(log.configuration)}`,
  );
  server.leadership?.configurations.push(next);
  return next;
}

/** A server only moves forward: from unknown to learner, perhaps to voter, and to removed. Undefined for other moves. */
function resultOf(configuration: Configuration, { type, peer }: Change): Configuration | undefined {
  const voters = new Set(configuration.voters);
  const learners = new Set(configuration.learners);
  const removed = new Set(configuration.removed);
  const wasVoter = voters.delete(peer);
  const wasLearner = learners.delete(peer);
  const isValid = {
    add: !wasVoter && !wasLearner && !removed.has(peer),
    promote: wasLearner,
    remove: wasLearner || (wasVoter && voters.size > 0),
  };
  const destination = { add: learners, promote: voters, remove: removed };
  destination[type].add(peer);
  return isValid[type] ? { voters: [...voters], learners: [...learners], removed: [...removed] } : undefined;
}

/** Checks that a server may campaign: it is a voter, or may still be needed to commit its own removal. */
export function demandEligible({ id, log, commitIndex, isVoter, isSettled }: Server): void {
  const { index } = log.configurationAt(log.lastIndex);
  demand(
    isVoter || (!isSettled && log.configurationAt(index - 1).configuration.voters.includes(id)),
    "eligible",
    () => `it campaigns with ${describeConfiguration(log.configuration)}, and ${commitIndex} committed`,
  );
}

/** Whether a leader has committed its own removal, and so must step down (dissertation 4.2.2). */
export function mustRetire({ role, isVoter, isSettled }: Server): boolean {
  return role === "leader" && !isVoter && isSettled;
}
