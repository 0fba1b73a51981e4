import { accessSync, constants, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { codeOf } from "../../storage/files/system-calls.ts";

/**
 * Refuses stores with files of another user that this one cannot write, as earlier versions left when root ran them. A
 * peer opens some files only when it needs them, so all peers would otherwise start, and fail later.
 * @throws RaftError `ERR_STORAGE_FAILED`
 */
export function refuseForeignFiles(directory: string, peers: readonly string[]): void {
  const user = process.geteuid?.() ?? 0;
  if (user === 0) return;
  const folders = peers.map((peer) => join(directory, peer));
  const [denial] = folders.flatMap((folder) => findForeign(folder, user) ?? []);
  if (denial === undefined) return;
  const quoted = `'${directory.replaceAll("'", "'\\''")}'`;
  throw new RaftError(
    "ERR_STORAGE_FAILED",
    `${denial.path} belongs to another user, and this one cannot write it. Run as root: chown -R ${user} ${quoted}`,
    { cause: denial },
  );
}

function findForeign(path: string, user: number): NodeJS.ErrnoException | undefined {
  try {
    const stats = statSync(path);
    const denial = stats.uid === user ? undefined : denialOf(path);
    if (denial !== undefined || !stats.isDirectory()) return denial;
    return readdirSync(path).flatMap((name) => findForeign(join(path, name), user) ?? [])[0];
  } catch {
    // Any other fault is that of one peer, which reports it.
    return undefined;
  }
}

function denialOf(path: string): NodeJS.ErrnoException | undefined {
  try {
    accessSync(path, constants.R_OK | constants.W_OK);
    return undefined;
  } catch (error) {
    return codeOf(error) === "EACCES" ? (error as NodeJS.ErrnoException) : undefined;
  }
}
