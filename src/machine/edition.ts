/*
 * A logged command keeps its meaning, so a built-in state machine applies it by the rules of its batch's edition; see
 * raft/entry.ts. The edition belongs to the thread, not to the command or its context: a subclass of a built-in machine
 * sees the commands as they were proposed, and need not pass anything on.
 */

/** The key of a global, since a peer and its state machine may be bundled separately. */
const RUNNING: unique symbol = Symbol.for("flotilla.edition");

const global: typeof globalThis & { [RUNNING]?: { isFirst: boolean } } = globalThis;
global[RUNNING] ??= { isFirst: false };
const running = global[RUNNING];

/** Says whether the commands that this thread applies from now on are of the first edition. */
export function setFirstEdition(isFirst: boolean): void {
  running.isFirst = isFirst;
}

/** Whether the running command was logged by 0.2.0 or earlier. False for a command that does not come from a log. */
export function isFirstEdition(): boolean {
  return running.isFirst;
}
