import type { Declaration } from "../../machine/release/versions.ts";
import type { DeployChecks } from "./checks.ts";
import type { Obstacle } from "./obstacle.ts";

/** A user's state machine that is about to start. */
export interface Release {
  readonly machine: Declaration;
  readonly checks: DeployChecks;
  /** Why the previous code has not applied its last commands, if the start has tried that. A refusal says so. */
  readonly obstacle?: Obstacle | undefined;
}
