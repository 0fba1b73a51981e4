import { constants, existsSync, readdirSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { isAccessible } from "../../base/system/is-accessible.ts";
import { platform } from "../../base/system/platform.ts";

/**
 * Rejects a data directory of etcd itself, its `member` folder, and the `snap` and `wal` folders inside that. A cluster
 * created there would be empty, although the user expects etcd's keys. Writes nothing.
 * @throws RaftError `ERR_INVALID_OPTION`, which explains how to import the keys.
 */
export function refuseEtcdDirectory(directory: string): void {
  const path = resolve(directory);
  const parent = ["snap", "wal"].includes(basename(path)) ? [dirname(path)] : [];
  const member = [join(path, "member"), path, ...parent].find(isMemberFolder);
  if (member === undefined) return;
  const target = shellWord(freePathNear(basename(member) === "member" ? dirname(member) : member));
  const database = join(member, "snap", "db");
  const offline = `, or, after etcd has stopped cleanly, \`flotilla restore ${shellWord(database)} ${target}\``;
  throw new RaftError(
    "ERR_INVALID_OPTION",
    `${path} holds the data of etcd itself, which flotilla does not open in place. Import it into a new directory: ` +
      `run \`etcdctl snapshot save snapshot.db\` while etcd is running and then \`flotilla restore snapshot.db ${target}\`` +
      `${existsSync(database) ? offline : ""}. Then use the directory ${target}`,
  );
}

/** A path beside the folder, or inside it if this user cannot write beside it, as at the root of a volume. */
function freePathNear(folder: string): string {
  return isAccessible(dirname(folder), constants.W_OK) ? `${folder}.flotilla` : join(folder, "flotilla");
}

/** Whether a folder has etcd's database or its write-ahead log. `--wal-dir` puts the two into different places. */
function isMemberFolder(folder: string): boolean {
  if (existsSync(join(folder, "snap", "db"))) return true;
  const names = unlessThrown(() => readdirSync(join(folder, "wal"))) ?? [];
  return names.some((name) => /^[\da-f]{16}-[\da-f]{16}\.wal$/.test(name));
}

/** Quotes a path as a single shell argument, for a command suggested to the user. */
export function shellWord(path: string): string {
  if (!platform.hasPosixShell) return /^[\w.:\\/-]+$/.test(path) ? path : `"${path}"`;
  return /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}
