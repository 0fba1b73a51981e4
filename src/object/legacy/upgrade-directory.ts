import { rm } from "node:fs/promises";
import { findIdentity, readIdentity } from "../../actors/directory/identity-file.ts";
import type { SupervisorOptions } from "../../actors/options.ts";
import { Supervisor } from "../../actors/supervisor.ts";
import type { PeerId } from "../../raft/message.ts";
import { majority } from "../../raft/quorum.ts";
import type { Version } from "../store/protocol.ts";
import { readMarker, writeMarker } from "./format-marker.ts";
import { replayMachine, type Upgrade } from "./options.ts";
import { PeerWatch } from "./peer-watch.ts";
import { explainReplay, NEEDS_REPLAY, says } from "./refusals.ts";

/*
 * The object store imports a format 1 snapshot automatically, and refuses calls of that format in a log. So the upgrade is:
 *
 * 1. If a majority refuses its logs, the old machine replays them and takes snapshots.
 * 2. Peers that still refuse, or whose state differs from the others', get a copy of another peer's store.
 * 3. All peers take snapshots of format 2, which the old machine refuses. It would ignore commits in a log.
 * 4. The marker is written.
 *
 * Nothing is proposed, and no other snapshot is taken. So after a kill the next start can begin with step 1 again.
 */

/** The options of the object store's cluster, and the user's `stuckMs`, which limits replayed calls. */
interface Upgrading {
  readonly options: SupervisorOptions;
  readonly stuckMs: number;
  readonly upgrade: Upgrade;
}

/**
 * Starts the object store in a directory, which is upgraded first if it may be of format 1.
 * @throws RaftError as `Supervisor.start` does; `ERR_MACHINE_MODULE` or `ERR_MACHINE_STUCK` if calls cannot be replayed.
 */
export async function startUpgraded(directory: string, upgrading: Upgrading): Promise<Supervisor> {
  const cluster = clusterIn(directory);
  if (cluster !== undefined) {
    if (readMarker(directory, cluster)?.format !== 2) await upgradeDirectory(directory, cluster, upgrading);
    return Supervisor.start(upgrading.options);
  }
  const supervisor = await Supervisor.start(upgrading.options);
  try {
    await watching(supervisor, upgrading.options.restart !== false, seal);
    return supervisor;
  } catch (error) {
    await supervisor.stop();
    throw error;
  }
}

/**
 * Starts the object store with the option `directories`. Only a cluster that is still all in its first directory can be
 * of format 1, and is upgraded there.
 */
export async function startSpread(upgrading: Upgrading): Promise<Supervisor> {
  const { options } = upgrading;
  const supervisor = await Supervisor.start(options);
  const { directory, cluster } = supervisor;
  if (isSpread(directory) || readMarker(directory, cluster)?.format === 2) return supervisor;
  const peers = supervisor.peers.map(({ id }) => id);
  await supervisor.stop();
  const alone = { ...options, peers, directory, directories: undefined };
  await upgradeDirectory(directory, cluster, { ...upgrading, options: alone });
  return Supervisor.start(options);
}

/** Also true for a directory that has just become absent. */
function isSpread(directory: string): boolean {
  try {
    return readIdentity(directory).self !== undefined;
  } catch {
    return true;
  }
}

/** Undefined for a new directory, and for one that `Supervisor.start` will refuse. */
function clusterIn(directory: string): string | undefined {
  try {
    return findIdentity(directory)?.cluster;
  } catch {
    return undefined;
  }
}

async function upgradeDirectory(directory: string, cluster: string, upgrading: Upgrading): Promise<void> {
  const { options } = upgrading;
  let divergent = readMarker(directory, cluster)?.rebuilding ?? [];
  for (let hasReplayed = false; ; ) {
    if (divergent.length > 0) await rebuild(directory, cluster, divergent);
    try {
      divergent = await running(options, sealUnlessDivergent);
      if (divergent.length === 0) return;
    } catch (error) {
      if (hasReplayed || !says(error, NEEDS_REPLAY)) throw error;
      await replay(upgrading);
      [divergent, hasReplayed] = [[], true];
    }
  }
}

async function replay({ options, stuckMs, upgrade }: Upgrading): Promise<void> {
  await running({ ...options, stuckMs, machine: replayMachine(upgrade) }, (_, watch) => watch.snapshot()).catch(
    (error: unknown) => Promise.reject(explainReplay(error)),
  );
}

/** @returns the peers that must be rebuilt first: a minority, since no more can be rebuilt at once. */
async function sealUnlessDivergent(supervisor: Supervisor, watch: PeerWatch): Promise<readonly PeerId[]> {
  const refusing = [...watch.failures].flatMap(([peer, error]) => (says(error, NEEDS_REPLAY) ? [peer] : []));
  const divergent = [...refusing, ...divergentPeers(await watch.versions())];
  if (divergent.length === 0) await seal(supervisor, watch);
  return divergent.slice(0, majority(supervisor.peers.length) - 1);
}

/**
 * The peers whose state differs from the most common one. In format 1 each peer ran the methods, so a non-deterministic
 * class left divergent states. The store requires identical ones.
 */
function divergentPeers(versions: ReadonlyMap<PeerId, Version>): PeerId[] {
  const all = [...versions.values()];
  const countOf = (version: Version) => all.filter((other) => other === version).length;
  const [common] = all.toSorted((one, other) => countOf(other) - countOf(one));
  return [...versions].flatMap(([peer, version]) => (version === common ? [] : [peer]));
}

async function seal({ directory, cluster }: Supervisor, watch: PeerWatch): Promise<void> {
  await watch.snapshot();
  writeMarker(directory, { cluster, format: 2 });
}

/** An interrupted rebuild leaves a peer without a store, so the marker records that it must be repeated. */
async function rebuild(directory: string, cluster: string, peers: readonly PeerId[]): Promise<void> {
  const { rebuildPeers } = await import("../../actors/backup/rebuild.ts");
  writeMarker(directory, { cluster, format: 1, rebuilding: peers });
  for (const { aside } of await rebuildPeers(directory, peers)) {
    if (aside !== undefined) await rm(aside, { recursive: true, force: true });
  }
  writeMarker(directory, { cluster, format: 1 });
}

type Work<Result> = (supervisor: Supervisor, watch: PeerWatch) => Promise<Result>;

/**
 * Runs a cluster for one step. Its peers are expected to fail, which is kept out of the app's logger and recordings,
 * and is not repaired.
 */
async function running<Result>(options: SupervisorOptions, work: Work<Result>): Promise<Result> {
  const quiet = { logger: undefined, record: undefined, trace: false, scrub: false, repair: false } as const;
  const supervisor = await Supervisor.start({ ...options, ...quiet, restart: {}, snapshotEvery: 0 });
  try {
    return await watching(supervisor, true, work);
  } finally {
    await supervisor.stop();
  }
}

async function watching<Result>(supervisor: Supervisor, restarts: boolean, work: Work<Result>): Promise<Result> {
  const done = new AbortController();
  try {
    const watch = new PeerWatch(supervisor, restarts, done.signal);
    await watch.catchUp();
    return await work(supervisor, watch);
  } finally {
    done.abort();
  }
}
