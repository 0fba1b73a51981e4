import { type Clock, sleep } from "../../base/time/clock.ts";
import type { FormerCluster } from "../../machine/clock/command-clock.ts";
import { INITIAL_STATE } from "../../storage/backup/backup-format.ts";
import type { HostLease } from "./host-lease.ts";
import { join } from "./join.ts";
import type { Guard, Manifest } from "./layout.ts";
import type { GenerationStarts } from "./log/generation-starts.ts";
import { type LogReader, restored } from "./log/log-reader.ts";
import type { LogSizes } from "./log/log-sizes.ts";
import type { LogTime } from "./log/log-time.ts";
import { type PrefixClient, Replaced, type StartPoint, stampCopies } from "./log/stored-log.ts";
import type { MachineReplica } from "./machine-replica.ts";
import type { Presence } from "./presence.ts";
import { loadSnapshot, rehearse } from "./snapshots/load-state.ts";

/** How often a start checks whether its version mark has been applied, in milliseconds. */
const POLL_MS = 20;

/** What a start uses of a `HostReplica`. */
export interface StartingHost extends MachineReplica, PrefixClient {
  /** See `HostReplicaOptions`. */
  readonly host: string;
  readonly cluster: string | undefined;
  readonly clock: Clock;
  readonly spareReplica: (cluster: string, past?: readonly FormerCluster[]) => Promise<MachineReplica>;
  readonly lease: HostLease;
  readonly presence: Presence;
  readonly reader: LogReader;
  readonly sizes: LogSizes;
  readonly starts: GenerationStarts;
  readonly time: LogTime;
  /** Aborted when the replica stops. */
  readonly signal: AbortSignal;
  /** The host has found the log, at this revision of etcd. */
  readonly onJoined: (revision: number) => void;
  /** The host is about to load the state under this guard. */
  readonly onGuard: (guard: Guard, generation: number) => void;
  /** The replica has the state before the log: that of this snapshot, or else the initial one. */
  readonly onLoaded: (manifest: Manifest | undefined) => void;
  /** Appends a version mark to the log. */
  readonly propose: (mark: Uint8Array) => void;
  readonly warn: (message: string) => void;
}

/**
 * Joins the log, loads its snapshot and applies its entries, and then follows it.
 * @throws RaftError if the prefix holds something else, or the state of newer code; EtcdError.
 */
export async function joinLog(host: StartingHost): Promise<void> {
  const place = { ...host, release: host.versions?.release };
  const withSpare = async (start: StartPoint, withLog: boolean) =>
    rehearse(place, start, withLog, await host.spareReplica(start.guard.cluster, start.guard.past));
  for (let isMember = false; ; isMember = true) {
    const start = await join({ ...place, rehearse: withSpare });
    if (!isMember) {
      host.onJoined(start.outline.revision);
      await host.lease.begin();
      // Only now, because a new state machine needs an empty prefix.
      host.presence.publish();
    }
    try {
      return await load(host, start);
    } catch (error) {
      if (!(error instanceof Replaced)) throw error;
    }
  }
}

async function load(host: StartingHost, { outline, guard, generation, manifest }: StartPoint): Promise<void> {
  const { layout, clock, replica, versions, sizes } = host;
  // An earlier attempt may have installed a snapshot, and a replica cannot roll back.
  if ((manifest?.generation ?? 0) < sizes.generation) throw restored();
  host.onGuard(guard, generation);
  if (manifest !== undefined) {
    await loadSnapshot(host, outline, manifest, replica);
    host.starts.add(manifest);
    host.time.seen(manifest.time, clock.now(), clock.wall());
    sizes.setSnapshot(manifest);
  }
  host.onLoaded(manifest);
  await host.reader.begin(outline, (batches) => {
    const warning = versions?.begin(guard, manifest, stampCopies(batches, manifest ?? INITIAL_STATE, layout));
    if (warning !== undefined) host.warn(warning.message);
  });
  versions?.caughtUp();
  // A snapshot reads only what is written back, and `restore` may have migrated the state.
  host.writeBack();
}

/**
 * Requests the log's time from the other hosts, and compares results with them. If none replies, this host's wall
 * clock is trusted.
 */
export async function exchangeReports({ clock, presence, signal, time }: StartingHost): Promise<void> {
  const reports = await presence.requestReports().catch(() => []);
  signal.throwIfAborted();
  if (reports.every((report) => report.time === undefined)) time.advance(clock.wall(), clock.now());
}

/**
 * Writes the version mark now if it cannot wait for a command: queries wait for a migration at it, and the next start
 * needs its acceptance of other code.
 */
export async function writeDueMark({ versions, replica, clock, signal, propose }: StartingHost): Promise<void> {
  if (versions === undefined) return;
  const isDue = () => !replica.isMigrated || versions.owesAcceptance;
  if (isDue()) propose(versions.mark());
  while (isDue()) {
    await sleep(clock, POLL_MS);
    signal.throwIfAborted();
  }
}
