import { Supervisor } from "../../../actors/app/supervisor.ts";
import { RaftError, type Warn } from "../../../base/errors/errors.ts";
import { fillDirectory } from "../../../cluster/backup/make-cluster.ts";
import { findIdentity } from "../../../cluster/directory/identity-file.ts";
import type { SupervisorOptions } from "../../../cluster/options/supervisor-options.ts";
import type { OpenBackup } from "../../../storage/backup/read-backup.ts";
import { withSource } from "./source.ts";

/** Matches the state machine's module, wherever it was installed, in a backup that records no kinds. */
const ETCD_MACHINE = /\/etcd\/machine\.[jt]s$/;

/**
 * Starts a cluster from an etcd snapshot or a backup. It restores into an empty directory, or opens one that was
 * previously restored from the same file.
 * @throws RaftError `ERR_INVALID_OPTION` if the directory has other content; the errors of `withSource`, `restore` and
 * `Supervisor.start`.
 */
export function startFrom(file: string, options: SupervisorOptions, warn: Warn): Promise<Supervisor> {
  if (options.directories !== undefined) {
    const advice = `run \`flotilla restore ${file} <directory>...\` once, and omit the snapshot option`;
    throw new RaftError("ERR_INVALID_OPTION", `snapshot: not available with the option directories; ${advice}`);
  }
  const start = (backup: OpenBackup) => {
    const { cluster, lastIndex, machine, machineKinds } = backup.header;
    const isEtcd = machineKinds?.includes("etcd") ?? (machine === undefined || ETCD_MACHINE.test(machine));
    if (!isEtcd) {
      const other = machine ?? `of the kind "${machineKinds?.[0]}"`;
      throw new RaftError("ERR_INVALID_OPTION", `snapshot: ${file} is a backup of another state machine, ${other}`);
    }
    return Supervisor.startPrepared(options, async (path, lock, peers) => {
      const identity = findIdentity(path);
      const origin = identity?.former?.at(-1);
      if (identity === undefined) await fillDirectory(path, lock, peers, backup, undefined);
      else if (origin?.cluster !== cluster || origin.lastIndex !== lastIndex) {
        throw new RaftError(
          "ERR_INVALID_OPTION",
          `snapshot: ${path} holds a cluster that was not created from ${file}. Use a new directory to import the file, ` +
            "or omit the snapshot option to serve that cluster",
        );
      }
    });
  };
  return withSource(file, undefined, start, ({ warning }) => warning && warn(warning));
}
