import { EDITION } from "../../raft/entry.ts";

/*
 * A logged command keeps its meaning, so it is applied by the rules of its batch's edition; see raft/entry.ts. The
 * edition belongs to the thread, not to the command or its context: a subclass of a built-in machine sees the commands
 * as they were proposed, and need not pass anything on.
 */

/** The key of a global, since a peer and its state machine may be bundled separately. */
const RUNNING: unique symbol = Symbol.for("flotilla.edition");

const global: typeof globalThis & { [RUNNING]?: { edition: number } } = globalThis;
global[RUNNING] ??= { edition: EDITION };
const running = global[RUNNING];

/** Sets the edition of the commands that this thread applies from now on. Default: that of this build. */
export function setEdition(edition = EDITION): void {
  running.edition = edition;
}

/** Whether the running command was logged by 0.2.0 or earlier. False for a command that does not come from a log. */
export function isFirstEdition(): boolean {
  return running.edition === 0;
}

/** Whether the running command was logged by a later release than 0.3.0, or does not come from a log. */
export function isSinceThirdEdition(): boolean {
  return running.edition >= 2;
}

/** Whether the running command was logged by a later release than 0.4.0, or does not come from a log. */
export function isSinceFourthEdition(): boolean {
  return running.edition >= 3;
}
