import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { type Layout, optionsOf, PATIENT } from "./lagging-cluster.ts";

// The changes of the members that test/soak/killed-changes.ts interrupts. Each begins with the voters p1, p2 and p3.

export interface Change {
  /** Carries the change out, or finishes it. */
  readonly run: (supervisor: Supervisor) => Promise<unknown>;
  /** The number of voters afterwards. */
  readonly voters: number;
  /** The peer that is no member afterwards, if the change names one. */
  readonly gone?: string;
  /** Damages the folder of `gone` before the first start. The cluster then runs with `repair`. */
  readonly damage?: (folder: string) => void;
  /** The folder that remains beside those of the voters. */
  readonly kept?: string;
}

export const CHANGES = {
  replacePeer: { run: (supervisor) => supervisor.replacePeer("p1", {}, PATIENT), voters: 3, gone: "p1" },
  "resize up": { run: (supervisor) => supervisor.resize(4, PATIENT), voters: 4 },
  "resize down": { run: (supervisor) => supervisor.resize(1, PATIENT), voters: 1 },
  removePeer: { run: (supervisor) => supervisor.removePeer("p3", PATIENT), voters: 2, gone: "p3" },
  "repair of a lost store": {
    run: repaired,
    voters: 3,
    gone: "p2",
    damage: (folder) => rmSync(folder, { recursive: true }),
  },
  "repair of a corrupt store": {
    run: repaired,
    voters: 3,
    gone: "p2",
    damage: (folder) => writeFileSync(join(folder, "data.mdb"), "not a store"),
    kept: "p2@removed",
  },
} as const satisfies Record<string, Change>;

export type ChangeName = keyof typeof CHANGES;

/** The options for the cluster below `root`. */
export function optionsFor(change: Change, layout: Layout, root: string) {
  return { ...optionsOf(layout, root), electionMs: [150, 300], repair: change.damage !== undefined } as const;
}

/** Resolves when a repair has replaced p2. */
async function repaired(supervisor: Supervisor): Promise<void> {
  for (const deadline = performance.now() + PATIENT.timeoutMs; performance.now() < deadline; await delay(5)) {
    const { voters, learners } = supervisor.configuration;
    const isRetired = supervisor.peers.every(({ id }) => id !== "p2");
    if (isRetired && voters.length === 3 && learners.length === 0) return;
  }
  throw new Error(`the repair has not finished: ${JSON.stringify(supervisor.configuration)}`);
}
