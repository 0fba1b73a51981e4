import { Draw } from "../draw.ts";
import type { PlannedFault } from "../faults.ts";

/** The latest deploy, as a share of the time with faults. The rest of that time belongs to the new machine. */
const LATEST = 0.7;
/** The share of runs in which a peer is cut off before the deploy, besides the other faults. */
const LAGGING_SHARE = 0.6;
const LAG_MS = [100, 10_000] as const;
/** The share of the old machine's runs for which a kill is planned. */
const KILLED_SHARE = 0.4;
/** A snapshot of all peers mostly takes a few milliseconds. */
const SNAPSHOT_MS = [0, 50] as const;

/** A kill of all peers while the old machine applies its last commands. */
export interface PlannedKill {
  readonly step: "start" | "snapshot";
  /** From the beginning of that step, in virtual time. */
  readonly afterMs: number;
}

/** When and how a cluster's old machine is replaced. */
export interface PlannedDeploy {
  /** In virtual time. The deploy also waits until the old machine has applied a command. */
  readonly atMs: number;
  /** Whether the peers are killed. Otherwise they stop cleanly. */
  readonly kill: boolean;
  /** One for each of the old machine's first runs within the deploy. The start is repeated after each. */
  readonly laterKills: readonly PlannedKill[];
}

/** How many deploys were played. */
export interface DeployCounts {
  /** How many have started the new machine, at the first or the second attempt. */
  started: number;
  /** How many were refused at the first attempt, since faults left old commands to replay. Each was repeated without faults. */
  refused: number;
  /** In how many the old machine has first applied its last commands. */
  replayedByOld: number;
  /** In how many the new machine may replay the old commands, as after a restore, and was checked for that. */
  replayedByNew: number;
}

/** The counts before any deploy. */
export function noDeploys(): DeployCounts {
  return { started: 0, refused: 0, replayedByOld: 0, replayedByNew: 0 };
}

interface DeployOptions {
  readonly peers: number;
  readonly forMs: number;
  readonly electionMs: readonly [number, number];
}

/** Draws a deploy, and the fault that makes a peer lag behind at that moment. */
export function drawDeploy(seed: number, { peers, forMs, electionMs }: DeployOptions) {
  const draw = new Draw(seed, "deploy");
  const laterKills = drawKills(new Draw(seed, "kills of a deploy"), electionMs[1]);
  const deploy: PlannedDeploy = { atMs: draw.between([0, LATEST * forMs]), kill: draw.chance(0.5), laterKills };
  const faults: PlannedFault[] = [];
  if (peers > 1 && draw.chance(LAGGING_SHARE)) {
    const atMs = Math.max(0, deploy.atMs - draw.skewed(LAG_MS));
    const endsAtMs = deploy.atMs + draw.between([0, 5 * electionMs[1]]);
    const order = draw.shuffled(Array.from({ length: peers }, (_, at) => at));
    faults.push({ atMs, kind: "cut", shape: "one", order, forMs: endsAtMs - atMs });
  }
  return { deploy, faults };
}

function drawKills(draw: Draw, electionMs: number): PlannedKill[] {
  const kills: PlannedKill[] = [];
  while (draw.chance(KILLED_SHARE)) {
    if (draw.chance(0.5)) kills.push({ step: "start", afterMs: draw.skewed([0, electionMs]) });
    else kills.push({ step: "snapshot", afterMs: draw.skewed(SNAPSHOT_MS) });
  }
  return kills;
}
