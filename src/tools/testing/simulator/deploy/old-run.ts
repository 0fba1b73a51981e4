import { PreviousRun } from "../../../../actors/supervision/start/previous-run.ts";
import type { Obstacle } from "../../../../cluster/deploy/obstacle.ts";
import { drive, stoppingCluster } from "../clean-stop.ts";
import { Scheduler } from "../objects/scheduler.ts";
import type { Release } from "../release.ts";
import type { World } from "../world.ts";
import type { PlannedKill } from "./plan.ts";

/** How an old run has ended. */
export interface OldRun {
  readonly isKilled: boolean;
  /** Why there are still commands to replay, if there are. */
  readonly obstacle: Obstacle | undefined;
}

/**
 * Lets the old machine apply its last commands in a stopped world without supervision, as a start does. Faults go on
 * meanwhile. The peers have stopped again when it resolves.
 * @param kill has no effect if the run is over by then.
 * @throws Violation
 */
export async function runOldMachine(world: World, release: Release, kill: PlannedKill | undefined): Promise<OldRun> {
  const scheduler = new Scheduler(world);
  const cluster = stoppingCluster(scheduler);
  world.note("the old machine starts, to apply its last commands");
  world.deploy(release);
  const { tenure } = world;
  let isKilled = false;
  const begin = (step: PlannedKill["step"]) => {
    if (kill?.step !== step) return;
    scheduler.after(kill.afterMs, () => {
      if (tenure.isOver) return;
      isKilled = true;
      world.note("all peers are killed during the old machine's run");
      world.stopPeers();
    });
  };
  const starting = () => (tenure.isOver ? undefined : world.members.find((peer) => !peer.isUp && !peer.isGivenUp)?.id);
  const failure = await drive(scheduler, () =>
    new PreviousRun().run({
      ...cluster,
      startPeers() {
        begin("start");
        return cluster.operate("the start", (operation) => operation.until(starting));
      },
      prepare(snapshot) {
        begin("snapshot");
        cluster.prepare(snapshot);
      },
    }),
  );
  return { isKilled, obstacle: failure && { ...failure, changed: [] } };
}
