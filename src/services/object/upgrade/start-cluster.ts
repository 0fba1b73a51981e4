import type { Supervisor } from "../../../actors/app/supervisor.ts";
import { errorTagOf } from "../../../base/errors/error-data.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import type { Identity } from "../../../cluster/directory/identity.ts";
import { findIdentity } from "../../../cluster/directory/identity-file.ts";
import type { SupervisorOptions } from "../../../cluster/options/supervisor-options.ts";
import { lazyImport } from "../../../storage/files/lazy-import.ts";
import { STORE_FORMAT } from "../store/protocol.ts";
import { readMarker, writeMarker } from "./format-marker.ts";
import { mayBeFormat1 } from "./stored-format.ts";
import type { Upgrading } from "./upgrade-options.ts";

/** Starts a cluster in directories that may be empty, and may then be restored from an archive. */
type Start = (options: SupervisorOptions) => Promise<Supervisor>;

// The code in legacy/ is loaded only for data of an older format.
// Data from format 2 on is valid as it is. Format 1 is converted before the cluster starts.

/**
 * Starts the object store in a directory.
 * @param isMany whether the caller is `open`.
 * @throws RaftError as `Supervisor.start` does; `ERR_MACHINE_MODULE` or `ERR_MACHINE_STUCK` if calls cannot be replayed.
 */
export async function startUpgraded(
  directory: string,
  upgrading: Upgrading<SupervisorOptions>,
  isMany: boolean,
  start: Start,
): Promise<Supervisor> {
  const identity = identityIn(directory);
  if (identity !== undefined && (await mayBeFormat1(directory, identity)))
    await convert(directory, identity, upgrading);
  else if (identity !== undefined && (readMarker(directory, identity.cluster)?.format ?? STORE_FORMAT) < STORE_FORMAT)
    await (await lazyImport(() => import("./legacy/check-data-kind.ts"))).checkBeforeUpgrade(directory, isMany);
  return marked(await start(upgrading.options));
}

/**
 * Like {@link startUpgraded}, with the option `directories`. Only a cluster that is still all in its first directory can
 * be of format 1, and is converted there. The cluster is started first, since reading a disk that hangs would block this
 * thread.
 */
export async function startSpread(
  directories: readonly string[],
  upgrading: Upgrading<SupervisorOptions>,
  start: Start,
): Promise<Supervisor> {
  const { options } = upgrading;
  let supervisor: Supervisor | undefined;
  try {
    supervisor = await start(options);
  } catch (error) {
    if (errorTagOf(error) !== "needs-import" && errorTagOf(error) !== "needs-replay") throw error;
  }
  for (const directory of supervisor === undefined ? directories : [supervisor.directory]) {
    const identity = identityIn(directory);
    if (identity === undefined || identity.self !== undefined || !(await mayBeFormat1(directory, identity))) continue;
    await supervisor?.stop();
    supervisor = undefined;
    const alone = { ...options, peers: Object.keys(identity.peers), directory, directories: undefined };
    await convert(directory, identity, { ...upgrading, options: alone });
    break;
  }
  return marked(supervisor ?? (await start(options)));
}

/** Undefined for a new directory, and for one that `Supervisor.start` will refuse. */
function identityIn(directory: string): Identity | undefined {
  return unlessThrown(() => findIdentity(directory));
}

async function convert(directory: string, { cluster }: Identity, upgrading: Upgrading<SupervisorOptions>) {
  const { upgradeDirectory } = await lazyImport(() => import("./legacy/upgrade-directory.ts"));
  await upgradeDirectory(directory, cluster, upgrading);
}

/** Records the format, which spares the next start an inspection of the stores. */
function marked(supervisor: Supervisor): Supervisor {
  const { directory, cluster } = supervisor;
  // This may be the one bad disk among several.
  if (readMarker(directory, cluster)?.format !== STORE_FORMAT)
    unlessThrown(() => writeMarker(directory, { cluster, format: STORE_FORMAT }));
  return supervisor;
}
