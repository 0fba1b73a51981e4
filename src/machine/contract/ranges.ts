import { messageOf } from "../../base/errors/thrown.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { BOOLEAN, STRING } from "../../base/options/option-types.ts";
import { isOldCommandRunning } from "../clock/command-clock.ts";
import type { StateRange } from "../state-machine.ts";

const RANGE = strictOptions<StateRange>("entries: range.", {
  prefix: STRING,
  from: STRING,
  to: STRING,
  reverse: BOOLEAN,
});

/**
 * Checks the argument of `entries`, except in a command of an earlier build, which must keep its result.
 * @throws TypeError. It is a mistake of the state machine, so it must not pass for one of the caller's options.
 */
export function checkRange(range: unknown): void {
  if (isOldCommandRunning()) return;
  try {
    RANGE.check(range);
  } catch (error) {
    throw new TypeError(messageOf(error));
  }
}
