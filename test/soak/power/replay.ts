import { rmSync } from "node:fs";
import type { ClusterConfiguration } from "../../../src/cluster/monitoring/cluster-event.ts";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { HERE } from "../../fixtures/surroundings.ts";
import { startApp } from "../apps/start.ts";
import { Told } from "../apps/told.ts";
import type { AppOptions } from "../apps/under-load.ts";
import { audit, type History, until } from "../load.ts";
import { loadFlotilla } from "../script.ts";
import type { Loss, RecordedDisk } from "./disk.ts";
import type { Fate } from "./pages.ts";
import { type DiskEvent, type RecordingOptions, readRecording, recordingEnvironment } from "./recording.ts";

export const FATES: readonly Fate[] = ["lost", "kept", "mixed", "torn"];
export const NAMES: readonly Loss["names"][] = ["lost", "kept", "ordered", "mixed"];

/** A moment in the recording, just before the next event. */
interface Moment {
  readonly at: number;
  /** What the app had printed by then. */
  readonly told: Told;
  /** Whether a flush had failed by then. */
  readonly hasFailed: boolean;
}

/** Runs an app until it exits or its disk fails. @returns the recorded events of its disk. */
export async function record(app: AppOptions, recording: RecordingOptions): Promise<DiskEvent[]> {
  rmSync(recording.log, { force: true });
  const { busy, exited } = startApp(app, HERE, recordingEnvironment(recording));
  await busy.catch((error: unknown) => {
    if (recording.fails === 0) throw error;
  });
  await exited;
  return [...readRecording(recording.log)];
}

/** Applies the events to the disk, and pauses at the given positions. */
export function* playBack(
  disk: RecordedDisk,
  events: readonly DiskEvent[],
  moments: ReadonlySet<number>,
): Generator<Moment> {
  const told = new Told();
  let hasFailed = false;
  for (const [at, event] of events.entries()) {
    if (moments.has(at)) yield { at, told, hasFailed };
    disk.apply(event);
    if (event.kind === "said") told.add(event.text);
    if (event.kind === "failed") hasFailed = true;
  }
}

/**
 * Starts a cluster, and stops it again. @returns its configuration.
 * @throws Error when a peer or an acknowledged command is lost.
 */
export async function expectCluster(
  place: Pick<SupervisorOptions, "directory" | "directories" | "machine">,
  histories: readonly History[],
  dist: boolean,
): Promise<ClusterConfiguration> {
  const { Supervisor } = await loadFlotilla(dist);
  const errors: string[] = [];
  const ignore = () => {};
  const logger = { debug: ignore, info: ignore, warn: ignore, error: (message: string) => errors.push(message) };
  const supervisor = await Supervisor.start({ ...place, logger });
  try {
    await until("all peers are up", async () => {
      if (errors.length > 0) throw new Error(errors.join("; "));
      const all = await Promise.all(supervisor.peers.map((peer) => peer.status()));
      return all.every(({ state }) => state === "up");
    });
    await audit(supervisor, histories);
    return supervisor.configuration;
  } finally {
    await supervisor.stop();
  }
}
