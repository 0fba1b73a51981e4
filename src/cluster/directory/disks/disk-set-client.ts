import { resolve } from "node:path";
import { MessageChannel, type MessagePort } from "node:worker_threads";
import { errorData } from "../../../base/errors/error-data.ts";
import { Control } from "../../threads/control.ts";
import { spawnThread } from "../../threads/thread.ts";
import type { ClusterDirectories } from "../cluster-directories.ts";
import { explainErrors } from "../explain-errors.ts";
import type { DirectoryOptions, LockedCluster } from "../locked-cluster.ts";
import { findCluster, type StoredCluster } from "../stored-cluster.ts";
import type { DiskSetApi, DiskSetData } from "./disk-set-thread.ts";

/**
 * Starts the thread of a `DiskSet`, which locks a cluster's `directories`. All their I/O is in other threads.
 * @throws RaftError as `openDisks` does.
 */
export function openDiskSet(paths: readonly string[], { peers, durability }: DirectoryOptions): Promise<LockedCluster> {
  return explainErrors(`cannot open the directories ${paths.join(", ")}`, async () => {
    const [opener, supervisor] = [new MessageChannel(), new MessageChannel()];
    const worker = spawnThread("cluster/directory/disks/disk-set-thread", {
      name: "flotilla directories",
      workerData: { durability, opener: opener.port2, supervisor: supervisor.port2 } satisfies DiskSetData,
      transferList: [opener.port2, supervisor.port2],
    });
    const exited = new Promise((resolve) => worker.once("exit", resolve));
    const control = new Control<DiskSetApi>(opener.port1, worker);
    const release = async (isRefused = false) => {
      const hasEnded = await control.call("close", isRefused).finally(() => {
        control.close();
        worker.unref();
      });
      // A thread that waits for a hung disk cannot be terminated.
      if (!hasEnded) return;
      worker.ref();
      await exited;
    };
    const found = await control.call("open", paths, peers).catch(async (error: unknown) => {
      await release().catch(() => {});
      throw error;
    });
    const hung = new Set<string>();
    let atRelease: Promise<StoredCluster> | undefined;
    return {
      found,
      peers: Object.keys(found.identity.peers),
      temporary: false,
      stored: () => atRelease?.then((last) => readAgain(last, hung)) ?? control.call("stored"),
      handOver: () => ({ disks: supervisor.port1 }),
      release(how) {
        atRelease = control.call("stored").catch(() => found);
        return release(how?.isRefused);
      },
    };
  });
}

/** Reads released directories, for a backup that outlasts its supervisor. It skips the absent ones, which may hang. */
async function readAgain(last: StoredCluster, hung: Set<string>): Promise<StoredCluster> {
  const paths = Object.values(last.present);
  if (paths.length === 0) return last;
  for (const path of Object.keys(last.absences ?? {})) hung.add(path);
  const reader = new (await import("../../../storage/inspection/read-store.ts")).StoreReader(undefined, hung);
  const found = await reader
    .call("cluster/directory/stored-cluster", { findCluster }, paths)
    .finally(() => reader.close());
  return { ...found, absences: { ...found.absences, ...last.absences } };
}

/** The `DiskSet` at the port that `handOver` has returned. */
export function connectDiskSet(port: MessagePort): ClusterDirectories {
  const disks = new Control<DiskSetApi>(port);
  return {
    guard: (fence) => disks.call("guard", fence).catch((error: unknown) => errorData(error, "ERR_STOPPED")),
    handBack: () => disks.close(),
    stored: () => disks.call("stored"),
    claim: (id) => disks.call("claim", id),
    holdEnd: (hold) => disks.call("holdEnd", hold),
    probe: (id) => disks.call("probe", id),
    markInitialized: (id, voters) => disks.call("markInitialized", id, voters),
    record: (id, directory, replaces) => disks.call("record", id, directory && resolve(directory), replaces),
    recordIntent: (intent) => disks.call("recordIntent", intent),
    deleteFolder: (id) => disks.call("deleteFolder", id),
    retire: (id, keepFolder) => disks.call("retire", id, keepFolder),
    deleteLeftovers: () => disks.call("deleteLeftovers"),
    space: (id) => disks.call("space", id),
    mayDeferVerification: (id) => disks.call("mayDeferVerification", id),
    setSuspect: (id, isSuspect) => disks.call("setSuspect", id, isSuspect).catch(() => {}),
    readWatermarks: () => disks.call("readWatermarks").catch(() => ({})),
    writeWatermarks: (watermarks) => disks.call("writeWatermarks", watermarks).catch(() => {}),
  };
}
