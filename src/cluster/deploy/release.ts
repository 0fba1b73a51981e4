import type { Declaration } from "../../machine/release/versions.ts";

/** A user's state machine that is about to start. */
export interface Release {
  readonly machine: Declaration;
  /**
   * Whether commands that other code has accepted under the same version are refused. False with `checkReplay: false`,
   * and for a process that attaches, since the owner's stop may leave nothing to replay before that takes over.
   */
  readonly checksCode: boolean;
  /** Whether the data of a machine with other names is refused. No stop cures that. Default: `checksCode`. */
  readonly checksNames?: boolean | undefined;
}
