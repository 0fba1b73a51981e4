import { RaftError } from "../../base/errors.ts";

/** The timeout grows by this factor only after a stall beyond its default maximum. Shorter ones are common while threads start. */
export const WARNING_FACTOR = 8;

/** The warning for a cluster that has lengthened its election timeout beyond the default `electionMs`. */
export function backoffWarning([min, max]: readonly [number, number]): RaftError {
  const problem = `the peers stall for longer than the election timeout of ${min} to ${max} ms, so elections keep recurring`;
  const effect = "The timeout is lengthened until the stalls end, and a leader that hangs is replaced later meanwhile";
  const advice = `Give the process more CPU time or a faster disk, or set electionMs, for example to [${10 * min}, ${10 * max}]`;
  return new RaftError("ERR_TIMEOUT", `${problem}. ${effect}. ${advice}`);
}
