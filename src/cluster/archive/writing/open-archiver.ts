import { PassThrough } from "node:stream";
import { NODE_CLOCK } from "../../../base/time/clock.ts";
import { openBackup } from "../../../storage/backup/read-backup.ts";
import { makeBackup } from "../../backup/make-backup.ts";
import type { StoredCluster } from "../../directory/stored-cluster.ts";
import type { ArchiveSettings } from "../archived-log.ts";
import { openBucket } from "../buckets/open-bucket.ts";
import { Archiver, type ArchiverOptions } from "./archiver.ts";

export interface OpenArchiverOptions
  extends Pick<ArchiverOptions, "log" | "writers" | "isReadOnly" | "replacesOwner" | "report" | "onTakeover"> {
  readonly settings: ArchiveSettings;
  /** The URL of the state machine's module, for the header of a base. */
  readonly machine: string | undefined;
  readonly stored: () => Promise<StoredCluster>;
}

/**
 * Checks that a locked cluster may continue its archive. Call it before any peer starts.
 * @throws RaftError as `openBucket` and `Archiver.connect` do. Nothing has been written then.
 */
export async function openArchiver({ machine, stored, ...options }: OpenArchiverOptions): Promise<Archiver> {
  const present = async () => Object.values((await stored()).present);
  const withBackup: ArchiverOptions["withBackup"] = async (signal, use) => {
    const stream = new PassThrough();
    // Its errors reach `use` through the stream.
    const written = makeBackup(await present(), stream, { signal }, { machine, stored }).catch(() => {});
    try {
      return await use(await openBackup(stream));
    } finally {
      stream.destroy();
      await written;
    }
  };
  const bucket = await openBucket(options.settings.url);
  const readIdentity = async () => (await stored()).identity;
  const archiver = new Archiver({ ...options, readIdentity, bucket, withBackup, clock: NODE_CLOCK });
  await archiver.connect().catch(async (error: unknown) => {
    await archiver.stop(false);
    throw error;
  });
  return archiver;
}
