import { statSync } from "node:fs";
import { join } from "node:path";
import type { Peer } from "../../../actors/app/peer-handle.ts";
import { Supervisor } from "../../../actors/app/supervisor.ts";
import { sum } from "../../../base/quantiles.ts";
import { type Clock, NODE_CLOCK } from "../../../base/time/clock.ts";
import type { SupervisorOptions } from "../../../cluster/options/supervisor-options.ts";
import { checkPages } from "../../../storage/inspection/pages.ts";
import { journalBytes, journalFile } from "../../../storage/journal/journal-file.ts";
import { recordsIn } from "../../../storage/journal/journal-format.ts";
import { valueFile, valueFileBytes, valueFilesIn } from "../../../storage/journal/value-files.ts";
import { dataFile } from "../../../storage/lmdb/lmdb-file.ts";
import type { RunContext } from "./bench.ts";
import { wait } from "./clock.ts";
import { subfolder } from "./folder.ts";
import { type Incidents, watchIncidents } from "./incidents.ts";

/** A running cluster to measure. Disposing of it stops it and removes its folder. */
export interface BenchCluster extends AsyncDisposable {
  readonly supervisor: Supervisor;
  readonly incidents: Incidents;
  /**
   * The number of writes by all peers so far: journal records and LMDB transactions. With durability "disk", each one
   * was synced. NaN if a peer kept changing a file while it was being read.
   */
  writes(): number;
  diskMb(): number;
}

/** Starts a cluster in a new subfolder of the benchmark's. Resolves once all peers are up and a leader is elected. */
export async function startCluster(context: RunContext, options: SupervisorOptions): Promise<BenchCluster> {
  context.signal.throwIfAborted();
  const folder = await subfolder(context);
  let supervisor: Supervisor | undefined;
  const dispose = async () => {
    await supervisor?.stop();
    await folder[Symbol.asyncDispose]();
  };
  try {
    supervisor = await Supervisor.start({ ...options, routing: context.routing, directory: folder.path });
    await Promise.all(supervisor.peers.map((peer) => peer.start()));
    await supervisor.leader({ signal: context.signal });
    const paths = supervisor.peers.map(({ id }) => join(folder.path, id));
    return {
      supervisor,
      incidents: await watchIncidents(supervisor),
      writes: () => sum(paths.map(writesOf)),
      diskMb: () => sum(paths.map(diskBytesOf)) / 2 ** 20,
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    await dispose();
    throw error;
  }
}

function diskBytesOf(path: string): number {
  const files = [dataFile(path), journalFile(path), ...valueFilesIn(path).map((number) => valueFile(path, number))];
  return 512 * sum(files.map((file) => statSync(file, { throwIfNoEntry: false })?.blocks ?? 0));
}

/** How many times `writesOf` tries to read files that their peer is changing concurrently. */
const MAX_ATTEMPTS = 5;

/** The number of writes to the store in `path`, derived from the sequence numbers of its transactions and records. */
function writesOf(path: string): number {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const { value } = checkPages(path, "metas").next();
    if (typeof value !== "object" || value.problems.length > 0) continue;
    return value.transaction + recordsIn(journalBytes(path) ?? NO_BYTES, [latestValues(path)]);
  }
  return Number.NaN;
}

const NO_BYTES = new Uint8Array();

/** The contents of the most recently written value file. */
function latestValues(path: string): Uint8Array {
  const files = valueFilesIn(path).map((number) => ({ number, at: statSync(valueFile(path, number)).mtimeMs }));
  const [latest] = files.sort((a, b) => b.at - a.at);
  return latest === undefined ? NO_BYTES : valueFileBytes(path, latest.number);
}

const POLL_MS = 1;

/** Polls until `holds` returns true. @throws Error that names `what` after `timeoutMs`. */
export async function until(
  { signal, clock = NODE_CLOCK }: { readonly signal: AbortSignal; readonly clock?: Clock },
  what: string,
  holds: () => Promise<boolean>,
  timeoutMs = 120_000,
): Promise<void> {
  const deadline = clock.now() + timeoutMs;
  while (!(await holds())) {
    if (clock.now() > deadline) throw new Error(`${what}: timed out after ${timeoutMs / 1_000} s`);
    await wait(clock, POLL_MS, signal);
  }
}

/** A peer that is not the leader, if there is one. */
export async function anyFollower(supervisor: Supervisor): Promise<Peer> {
  const leader = await supervisor.leader();
  return supervisor.peers.find(({ id }) => id !== leader.id) ?? leader;
}

export async function snapshotAll(peers: readonly Peer[]): Promise<void> {
  await Promise.all(peers.map((peer) => peer.snapshot()));
}
