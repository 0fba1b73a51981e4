import { existsSync } from "node:fs";
import { join } from "node:path";
import { RaftError } from "../../../base/errors/errors.ts";
import { lockAgainstOtherMachine } from "../../../cluster/backup/make-backup.ts";
import { readIdentity } from "../../../cluster/directory/identity-file.ts";
import { majority } from "../../../raft/quorum.ts";
import { STORE_FORMAT } from "../store/protocol.ts";
import { readMarker } from "./format-marker.ts";
import { requireCurrentFormat, wouldUpgrade } from "./store/format-errors.ts";
import { type StoredVersion, storedVersion } from "./stored-format.ts";

/**
 * Refuses a read-only start on data of an earlier format, since the peers would write their states in the current one. Without a
 * current marker, as after a restore, the stores decide. It takes a majority of them, since the others cannot serve alone.
 * @throws RaftError `ERR_READ_ONLY`; `ERR_STORAGE_CORRUPT` or `ERR_STORAGE_LOST` if the format cannot be determined.
 */
export async function refuseEarlierFormat(directories: readonly string[]): Promise<void> {
  const place = directories.join(", ");
  const reports: StoredVersion[] = [];
  for (const directory of directories) {
    const { cluster, peers } = readIdentity(directory);
    const format = readMarker(directory, cluster)?.format ?? 0;
    if (format >= STORE_FORMAT) return;
    if (format === 1) throw wouldUpgrade(place);
    reports.push(...(await inspectStores(directory, Object.keys(peers))));
  }
  // Without any store, the start reports what is missing.
  if (reports.length === 0) return;
  const versions = reports
    .filter(({ problems }) => problems.length === 0)
    .map(({ version }) => version)
    .sort((one, other) => other - one);
  const version = versions[majority(versions.length) - 1];
  if (version === undefined)
    throw new RaftError("ERR_STORAGE_CORRUPT", `no store in ${place} can be read: ${reports[0]?.problems[0]}`);
  requireCurrentFormat(place, version);
}

async function inspectStores(directory: string, peers: readonly string[]): Promise<StoredVersion[]> {
  const lock = await lockAgainstOtherMachine(directory);
  try {
    const paths = peers.map((peer) => join(directory, peer)).filter((path) => existsSync(path));
    return await Promise.all(paths.map(storedVersion));
  } finally {
    await lock?.release();
  }
}
