import { Draw } from "../draw.ts";
import type { PlannedFault } from "../faults.ts";

/** The latest deploy, as a share of the time with faults. The rest of that time belongs to the new machine. */
const LATEST = 0.7;
/** The share of runs in which a peer is cut off before the deploy, besides the other faults. */
const LAGGING_SHARE = 0.6;
const LAG_MS = [100, 10_000] as const;

/** When and how a cluster's old machine is replaced. */
export interface PlannedDeploy {
  /** In virtual time. The deploy also waits until the old machine has applied a command. */
  readonly atMs: number;
  /** Whether the peers are killed. Otherwise they stop cleanly. */
  readonly kill: boolean;
}

/** How many deploys were played. */
export interface DeployCounts {
  /** How many have started the new machine, at the first or the second attempt. */
  started: number;
  /** How many were refused at the first attempt, and so were repeated after a clean stop. */
  refused: number;
}

interface DeployOptions {
  readonly peers: number;
  readonly forMs: number;
  readonly electionMs: readonly [number, number];
}

/** Draws a deploy, and the fault that makes a peer lag behind at that moment. */
export function drawDeploy(seed: number, { peers, forMs, electionMs }: DeployOptions) {
  const draw = new Draw(seed, "deploy");
  const deploy: PlannedDeploy = { atMs: draw.between([0, LATEST * forMs]), kill: draw.chance(0.5) };
  const faults: PlannedFault[] = [];
  if (peers > 1 && draw.chance(LAGGING_SHARE)) {
    const atMs = Math.max(0, deploy.atMs - draw.skewed(LAG_MS));
    const endsAtMs = deploy.atMs + draw.between([0, 5 * electionMs[1]]);
    const order = draw.shuffled(Array.from({ length: peers }, (_, at) => at));
    faults.push({ atMs, kind: "cut", shape: "one", order, forMs: endsAtMs - atMs });
  }
  return { deploy, faults };
}
