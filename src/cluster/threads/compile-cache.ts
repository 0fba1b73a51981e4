import { lstatSync, mkdirSync, realpathSync, type Stats } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { unlessThrown } from "../../base/errors/thrown.ts";

// Every thread compiles its own copy of the code, unless Node's compile cache has it.
//
// Invariant: a thread runs what it finds in the cache, so no other user may be able to write or replace the folder.
// Node's default folder belongs to whoever creates it first, and Node.js checks nothing. The folder is checked for each
// new thread, since the system may have removed it.

const WRITABLE_BY_OTHERS = 0o022;
/** Only an entry's owner may remove or rename it in a folder with this bit, such as `/tmp`. */
const STICKY = 0o1000;

/**
 * The environment for a new thread: `env`, with `NODE_COMPILE_CACHE` set to a private folder in the temporary one. A
 * value that the user has set stays. There is no cache if the user has disabled it, or no such folder can be had.
 */
export function withCompileCache(env: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv {
  // Windows has no user ids by which to tell who can write a folder. The permission model may report a denied access.
  const user = process.permission === undefined ? process.geteuid?.() : undefined;
  // V8's coverage is less precise for cached code.
  if (user === undefined || "NODE_DISABLE_COMPILE_CACHE" in env || env["NODE_V8_COVERAGE"]) return env;
  const name = `node-compile-cache-${user}`;
  const { NODE_COMPILE_CACHE: inherited, ...rest } = env;
  if (inherited !== undefined && !inherited.endsWith(`/${name}`)) return env;
  const folder = unlessThrown(() => privateFolder(name, user));
  return folder === undefined ? rest : { ...rest, NODE_COMPILE_CACHE: folder };
}

/** Creates a folder in the temporary one, unless it exists. Undefined if another user could write or replace it. */
function privateFolder(name: string, user: number): string | undefined {
  const folder = join(realpathSync.native(tmpdir()), name);
  for (let path = folder; path !== "/"; path = dirname(path)) {
    if (!protectsEntries(lstatSync(dirname(path)), user)) return undefined;
  }
  unlessThrown(() => mkdirSync(folder, { mode: 0o700 }));
  const stats = lstatSync(folder);
  // Node.js gives the folders in it the default mode, so others must not even enter it.
  return stats.isDirectory() && stats.uid === user && (stats.mode & 0o077) === 0 ? folder : undefined;
}

function protectsEntries({ uid, mode }: Stats, user: number): boolean {
  return (uid === user || uid === 0) && ((mode & WRITABLE_BY_OTHERS) === 0 || (mode & STICKY) !== 0);
}
