import { number } from "../../text/parsers.ts";
import type { RunContext } from "../harness/bench.ts";
import { type BenchCluster, startCluster } from "../harness/cluster.ts";
import { MAP_KINDS, type MapKind, mapOptions } from "../harness/key-value.ts";
import { BYTES, COUNT, DURABILITY, listOf, option, someOf, TIMES, type Values } from "../harness/options.ts";

const PARTS = ["log", "state", "catch-up", "install", "backup"] as const;

export const OPTIONS = {
  parts: option(someOf(PARTS), "what is measured", PARTS.join()),
  entries: option(listOf(COUNT), "lengths of the log, for restarts", "100000,1000000,10000000", "10000,100000"),
  keys: option(listOf(COUNT), "sizes of the state, for restarts", "10000,100000,1000000", "10000,100000"),
  machine: { ...MAP_KINDS, quick: MAP_KINDS.default },
  away: option(someOf(["stopped", "partitioned"]), "why the lagging follower was unavailable", "stopped,partitioned"),
  missed: option(COUNT, "entries that the lagging follower lacks", "2000000", "50000"),
  stateMb: option(number(0.001, 100_000), "size of the snapshot that is installed or backed up", "500", "20"),
  bytes: BYTES,
  rate: option(number(0, 1e6), "commands a second of the other clients; 0: half of what the cluster can do", "0"),
  durability: DURABILITY,
  seconds: { ...TIMES.seconds, help: "seconds for which the other clients are measured before" },
  warmUp: { ...TIMES.warmUp, default: "4", help: "seconds of their load before that" },
  runs: { ...TIMES.runs, default: "3" },
};

/** The options, with one of the maps. */
export interface Setting extends Omit<Values<typeof OPTIONS>, "machine"> {
  readonly machine: MapKind;
}

export const MAX_WAIT_MS = 600_000;
/** The number of clients that is enough to keep a cluster busy. */
export const FULL_LOAD = 1_000;

/** Starts a cluster that takes snapshots only on request, and always restarts a crashed peer at once. */
export function startRecoverable(context: RunContext, { machine, durability }: Setting): Promise<BenchCluster> {
  const restart = { intensity: Number.POSITIVE_INFINITY, periodMs: 100, backoffMs: [1, 1] } as const;
  return startCluster(context, { durability, snapshotEvery: 0, restart, ...mapOptions(machine) });
}
