import { access, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { RaftError } from "../../../base/errors/errors.ts";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import { skipStore } from "../../../storage/inspection/reading-child.ts";
import { lockFile } from "../../../storage/lock/lock-chain.ts";
import { ClusterStores } from "../../backup/cluster-stores.ts";
import type { StoredCluster } from "../../directory/stored-cluster.ts";
import { flushFolder, writeDurably } from "../buckets/async-files.ts";
import { DISK_MS, WRITERS_FILE } from "../has-writers.ts";
import { type WriterStorage, Writers } from "./writers.ts";

/** Reads the writers of a locked cluster, and corrects them by its log. Call it before any peer starts. It writes nothing. */
export async function openWriters(stored: () => Promise<StoredCluster>): Promise<Writers> {
  const files = writerFiles(async () => Object.values((await stored()).present));
  // Only a majority of the stores is sure to have every committed entry. Without one, the start says what is wrong.
  const choose = () => new ClusterStores(stored, undefined).choose(false).catch(skipStore);
  return Writers.open((await stored()).identity.cluster, files, async () => (await choose())?.best);
}

/** Keeps a copy in each directory that is present. One that fails or hangs is left out. */
export function writerFiles(present: () => Promise<readonly string[]>): WriterStorage {
  /** A directory gets one operation at a time, since each one that hangs takes a thread of libuv's pool. */
  const busy = new Set<string>();
  async function inEach<Result>(work: (directory: string) => Promise<Result>) {
    const [results, errors]: [Result[], Error[]] = [[], []];
    const attempt = async (directory: string) => {
      busy.add(directory);
      await work(directory).then(
        (result) => results.push(result),
        (error) => errors.push(error),
      );
      busy.delete(directory);
    };
    const idle = (await present()).filter((directory) => !busy.has(directory));
    await withTimeout(Promise.all(idle.map(attempt)), DISK_MS);
    return { results, cause: errors[0] };
  }
  return {
    load: async () => (await inEach((directory) => readFile(join(directory, WRITERS_FILE), "utf8"))).results,
    async save(text) {
      const { results, cause } = await inEach((directory) => replace(directory, text));
      if (results.length > 0) return;
      const message = `the file ${WRITERS_FILE} cannot be written: ${cause?.message ?? "no disk answers"}`;
      throw new RaftError("ERR_STORAGE_FAILED", message, { cause });
    },
  };
}

/** Replaces the file in a directory atomically, unless it has this text. */
async function replace(directory: string, text: string): Promise<void> {
  const [file, temporary] = [join(directory, WRITERS_FILE), join(directory, `.${WRITERS_FILE}.new`)];
  if ((await readFile(file, "utf8").catch(() => undefined)) === text) return;
  await writeDurably(temporary, text, "w");
  // If the disk was unmounted a moment ago, its mount point must stay empty. After a later unmount, the rename fails.
  await access(lockFile(directory)).catch(async (error: unknown) => {
    await rm(temporary, { force: true });
    throw error;
  });
  await rename(temporary, file);
  await flushFolder(directory).catch(() => {});
}
