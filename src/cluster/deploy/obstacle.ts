import { RaftError } from "../../base/errors/errors.ts";

/** Why the previous code has not applied its last commands at a start. */
export interface Obstacle {
  /**
   * - `missing`: the data has no copy of that code.
   * - `unusable`: the copy must not run, or lacks something. The previous release itself could apply the commands.
   * - `failed`: that code cannot apply them, or cannot store its state. The previous release would fail in the same way.
   */
  readonly kind: "missing" | "unusable" | "failed";
  /** A clause without a final period. */
  readonly why: string;
  /** The files that are known to have changed since that code. */
  readonly changed: readonly string[];
}

/** The obstacle of data that keeps no code, such as a restored backup. */
export const NO_COPY: Obstacle = {
  kind: "missing",
  why: "the data has no copy of it, as after a restore",
  changed: [],
};

/** How many files a message names. */
const MAX_NAMED = 5;

/** One or two sentences without the final period. */
function describeObstacle({ why, changed }: Obstacle): string {
  const reason = `The previous code cannot apply its last commands: ${why}`;
  if (changed.length === 0) return reason;
  const others = changed.length > MAX_NAMED ? ` and ${changed.length - MAX_NAMED} more` : "";
  return `${reason}. Changed since then: ${changed.slice(0, MAX_NAMED).join(", ")}${others}`;
}

/** The problem of a refusal, followed by the obstacle if there is one. */
export function withObstacle(problem: string, obstacle: Obstacle | undefined): string {
  return obstacle === undefined ? problem : `${problem}. ${describeObstacle(obstacle)}`;
}

/** The warning of a start that has gone on although the previous code has failed in its run. */
export function startedDespite(obstacle: Obstacle): RaftError {
  return new RaftError("ERR_MACHINE_MODULE", `${describeObstacle(obstacle)}. The new code has started without that`);
}
