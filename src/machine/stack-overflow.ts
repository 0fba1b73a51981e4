import type { Warn } from "../base/errors/errors.ts";
import { isError, unlessThrown } from "../base/errors/thrown.ts";
import type { OnThrow } from "./apply.ts";
import { contractWarning } from "./contract/declarations.ts";

/** Each warning names its entry, so without a limit they would crowd out all others. */
const MAX_WARNINGS = 10;
/** A chain of causes may be circular. */
const MAX_CAUSES = 8;

export function isStackOverflow(error: unknown): boolean {
  return error instanceof RangeError && error.message.includes("call stack");
}

/**
 * Returns a listener for the errors of commands. It warns of a stack overflow, which is not deterministic: the size of
 * a frame depends on what V8 has optimized in that thread.
 */
export function warnOfOverflows(warn: Warn): OnThrow {
  let warnings = 0;
  return (error, index) => {
    if (warnings === MAX_WARNINGS || !unlessThrown(() => comesFromOverflow(error))) return;
    warnings++;
    const problem = `a stack overflow ended the command of entry ${index}`;
    const risk = "The depth of the call stack varies between peers and replays, so their states may differ";
    warn(contractWarning(`${problem}. ${risk}. Limit the recursion, or replace it with a loop`));
  };
}

function comesFromOverflow(error: unknown, depth = 0): boolean {
  return isStackOverflow(error) || (depth < MAX_CAUSES && isError(error) && comesFromOverflow(error.cause, depth + 1));
}
