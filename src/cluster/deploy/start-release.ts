import type { Warn } from "../../base/errors/errors.ts";
import { type Obstacle, startedDespite } from "./obstacle.ts";

/** What {@link startRelease} needs of a cluster. Its directory stays locked throughout. */
export interface DeployingCluster<Code> {
  /**
   * Starts the release, unless other code must apply its last commands first; see `previousCodeOf`.
   * @returns that code. The peers have then stopped, and have changed nothing.
   */
  readonly startUnlessDeferred: () => Promise<Code | undefined>;
  /** Runs that code; see `PreviousRun`. @returns why it has failed, if it has. */
  readonly runPrevious: (code: Code) => Promise<Obstacle | undefined>;
  /** Starts the release, whatever is left to replay. */
  readonly start: (obstacle: Obstacle | undefined) => Promise<void>;
  readonly warn: Warn;
}

/**
 * Starts a release, so that it applies no command of other code if that code can. A kill at any step loses nothing, since
 * each is an ordinary start or stop.
 * @throws RaftError that of the release's start.
 */
export async function startRelease<Code>(cluster: DeployingCluster<Code>): Promise<void> {
  const previous = await cluster.startUnlessDeferred();
  if (previous === undefined) return;
  const obstacle = await cluster.runPrevious(previous);
  await cluster.start(obstacle);
  if (obstacle !== undefined) cluster.warn(startedDespite(obstacle));
}
