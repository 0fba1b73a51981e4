import { existsSync } from "node:fs";
import { join } from "node:path";
import { surveyAll } from "../../../actors/attach/survey.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { lockAgainstOtherMachine } from "../../../cluster/backup/make-backup.ts";
import { readIdentity } from "../../../cluster/directory/identity-file.ts";
import {
  forReading,
  type ParsedOptions,
  parseOptions,
  type SupervisorOptions,
} from "../../../cluster/options/supervisor-options.ts";
import { OBJECT_VERSIONS } from "../../../machine/offers.ts";
import { majority } from "../../../raft/quorum.ts";
import { STORE_FORMAT } from "../store/protocol.ts";
import { readMarker } from "../upgrade/format-marker.ts";
import { nothingToRead, wouldUpgrade } from "../upgrade/store/format-errors.ts";
import { type StoredVersion, storedVersion } from "../upgrade/stored-format.ts";

// What precedes the start of a cluster with `readOnly`. That start writes no marker.

/** A read-only owner needs its archive only for the commits of attached processes, and for `wait: "all"`. It never takes one over. */
export function clusterOptions(options: SupervisorOptions): SupervisorOptions {
  const { archive, attach } = parseOptions(forReading(options));
  return forReading({
    ...options,
    archive: archive !== undefined && (attach || archive.wait === "all") ? { ...archive, restore: false } : undefined,
  });
}

/** Those of the directories that hold a cluster. @throws RaftError `ERR_READ_ONLY` if a start would create one in them. */
export async function findDirectories({ directory, directories }: ParsedOptions): Promise<readonly string[]> {
  const paths = directories ?? (directory === undefined ? [] : [directory]);
  const found = (await surveyAll(paths)).filter(({ hasIdentity }) => hasIdentity).map((survey) => survey.directory);
  if (found.length === 0 && paths.length > 0) throw nothingToRead(paths.join(", "));
  return found;
}

/**
 * Refuses data of an earlier format, since the peers would write their states in the current one. Without a current
 * marker, as after a restore, the stores decide. It takes a majority of them, since the others cannot serve alone.
 * @throws RaftError `ERR_READ_ONLY`; `ERR_STORAGE_CORRUPT` or `ERR_STORAGE_LOST` if the format cannot be determined.
 */
export async function checkFormat(options: ParsedOptions): Promise<void> {
  const found = await findDirectories(options);
  const place = found.join(", ");
  const reports: StoredVersion[] = [];
  for (const directory of found) {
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
  if (version < OBJECT_VERSIONS + STORE_FORMAT) throw wouldUpgrade(place, version);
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
