import { join } from "node:path";
import { type MessagePort, workerData } from "node:worker_threads";
import type { Durability } from "../../../storage/store.ts";
import { type ControlApi, serve } from "../../threads/control.ts";
import { explainErrors } from "../explain-errors.ts";
import type { Identity } from "../identity.ts";
import { LockedDirectory, type TakeOptions } from "../locked-directory.ts";
import { findKept, refuseTakenFolder } from "../peer-folders.ts";
import type { Watermarks } from "../watermark-file.ts";

// Each of a cluster's `directories` has a thread for its `LockedDirectory`. A disk that hangs therefore blocks only this
// thread and its own peers.

/** The `workerData` of the thread. */
export interface DiskData {
  readonly path: string;
  readonly durability: Durability;
  /** Carries the lock's events too, so that the loss of one lock arrives before the answer that brings the next. */
  readonly control: MessagePort;
}

function api({ path, durability, control }: DiskData) {
  const directory = new LockedDirectory(path, durability, (event) => control.postMessage({ event }));
  let last: Promise<unknown> = Promise.resolve();
  const serially = <Result>(work: () => Result | Promise<Result>): Promise<Result> => {
    const result = last.then(() => explainErrors(`cannot use ${path}`, async () => work()));
    last = result.catch(() => {});
    return result;
  };
  return {
    take: (options: TakeOptions) => serially(() => directory.take(options)),
    prepare: (copy: Identity) => serially(() => directory.prepare(copy)),
    write: (copy: Identity) => serially(() => directory.write(copy)),
    // An earlier call may hang in the thread pool, while this thread goes on confirming the lock.
    probe: () => directory.probe(),
    discard: (...args: Parameters<typeof directory.discard>) => serially(() => directory.discard(...args)),
    drop: () => serially(() => directory.drop()),
    close: () => serially(() => directory.close()),
    refuseTakenFolder: (id: string) => serially(() => refuseTakenFolder(join(path, id))),
    space: (id: string) => serially(() => directory.space(id)),
    mayDeferVerification: (id: string) => serially(() => directory.mayDeferVerification(id)),
    setSuspect: (id: string, isSuspect: boolean) => serially(() => directory.setSuspect(id, isSuspect)),
    readWatermarks: () => serially(() => directory.readWatermarks()),
    writeWatermarks: (watermarks: Watermarks) => serially(() => directory.writeWatermarks(watermarks)),
    findKept: (id: string) => findKept(path, id),
    // Deleting a large store takes long, and need not delay the others.
    clearFolder: (id: string, keepFolder: boolean) =>
      explainErrors(`cannot remove ${join(path, id)}`, () => directory.clearFolder(id, keepFolder)),
    clearFolderOnFullDisk: (cluster: string, id: string, keepFolder: boolean) =>
      explainErrors(`cannot remove ${join(path, id)}`, () => directory.clearFolderOnFullDisk(cluster, id, keepFolder)),
    deleteLeftovers: () => explainErrors(`cannot delete old folders in ${path}`, () => directory.deleteLeftovers()),
  } satisfies ControlApi;
}
export type DiskApi = ReturnType<typeof api>;

const data = workerData as DiskData;
serve(api(data), data.control);
