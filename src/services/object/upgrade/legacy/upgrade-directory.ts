import { Supervisor } from "../../../../actors/app/supervisor.ts";
import { errorTagOf } from "../../../../base/errors/error-data.ts";
import { removeTree } from "../../../../base/system/busy-files.ts";
import type { SupervisorOptions } from "../../../../cluster/options/supervisor-options.ts";
import type { PeerId } from "../../../../raft/message.ts";
import { majority } from "../../../../raft/quorum.ts";
import { storeMachine } from "../../store/engine-options.ts";
import { STORE_FORMAT, type Version } from "../../store/protocol.ts";
import { readMarker, writeMarker } from "../format-marker.ts";
import type { Upgrading } from "../upgrade-options.ts";
import { PeerWatch } from "./peer-watch.ts";
import { explainReplay, replayMachine } from "./replay.ts";

/*
 * The importing store converts a format 1 snapshot, and refuses calls of that format in a log. So the upgrade is:
 *
 * 1. If a majority refuses its logs, the old machine replays them and takes snapshots.
 * 2. Peers that still refuse, or whose state differs from the others', get a copy of another peer's store.
 * 3. All peers take snapshots of the present format, which the old machine refuses. It would ignore commits in a log.
 * 4. The marker is written.
 *
 * Nothing is proposed, and no other snapshot is taken. So after a kill the next start can begin with step 1 again.
 */

/**
 * Converts a stopped cluster that may be of format 1.
 * @throws RaftError as `Supervisor.start` does; `ERR_MACHINE_MODULE` or `ERR_MACHINE_STUCK` if calls cannot be replayed.
 */
export async function upgradeDirectory(
  directory: string,
  cluster: string,
  upgrading: Upgrading<SupervisorOptions>,
): Promise<void> {
  const options = { ...upgrading.options, machine: storeMachine({ isShared: false }, true) };
  let divergent = readMarker(directory, cluster)?.rebuilding ?? [];
  for (let hasReplayed = false; ;) {
    if (divergent.length > 0) await rebuild(directory, cluster, divergent);
    try {
      divergent = await running(options, sealUnlessDivergent);
      if (divergent.length === 0) return;
    } catch (error) {
      if (hasReplayed || errorTagOf(error) !== "needs-replay") throw error;
      await replay(upgrading);
      [divergent, hasReplayed] = [[], true];
    }
  }
}

async function replay({ options, stuckMs, upgrade }: Upgrading<SupervisorOptions>): Promise<void> {
  await running({ ...options, stuckMs, machine: replayMachine(upgrade) }, (_, watch) => watch.snapshot()).catch(
    (error: unknown) => Promise.reject(explainReplay(error)),
  );
}

/** @returns the peers that must be rebuilt first: a minority, since no more can be rebuilt at once. */
async function sealUnlessDivergent(supervisor: Supervisor, watch: PeerWatch): Promise<readonly PeerId[]> {
  const refusing = [...watch.failures].flatMap(([peer, error]) => (errorTagOf(error) === "needs-replay" ? [peer] : []));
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
  writeMarker(directory, { cluster, format: STORE_FORMAT });
}

/** An interrupted rebuild leaves a peer without a store, so the marker records that it must be repeated. */
async function rebuild(directory: string, cluster: string, peers: readonly PeerId[]): Promise<void> {
  const { rebuildPeers } = await import("../../../../cluster/backup/rebuild.ts");
  writeMarker(directory, { cluster, format: 1, rebuilding: peers });
  for (const { aside } of await rebuildPeers(directory, peers)) {
    if (aside !== undefined) await removeTree(aside);
  }
  writeMarker(directory, { cluster, format: 1 });
}

type Work<Result> = (supervisor: Supervisor, watch: PeerWatch) => Promise<Result>;

/**
 * Runs a cluster for one step. Its peers are expected to fail, which is kept out of the app's logger and recordings,
 * and is not repaired. It is not archived either: the archive begins with the converted data.
 */
async function running<Result>(options: SupervisorOptions, work: Work<Result>): Promise<Result> {
  const quiet = { logger: undefined, record: undefined, trace: false, scrub: false, repair: false } as const;
  const supervisor = await Supervisor.start({
    ...options,
    ...quiet,
    archive: undefined,
    restart: {},
    snapshotEvery: 0,
  });
  const done = new AbortController();
  try {
    const watch = new PeerWatch(supervisor, done.signal);
    await watch.catchUp();
    return await work(supervisor, watch);
  } finally {
    done.abort();
    await supervisor.stop();
  }
}
