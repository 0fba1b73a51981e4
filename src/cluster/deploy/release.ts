import type { Declaration } from "../../machine/release/versions.ts";
import type { DeployChecks } from "./checks.ts";

/** A user's state machine that is about to start. */
export interface Release {
  readonly machine: Declaration;
  readonly checks: DeployChecks;
}
