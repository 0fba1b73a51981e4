import { access } from "node:fs/promises";
import { dirname, join } from "node:path";
import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { readStore } from "../../storage/inspection/read-store.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { absent } from "../directory/copies.ts";
import { IDENTITY_FILE } from "../directory/identity.ts";
import { damageOf } from "./verification.ts";

/** A reading that makes no progress for this long is given up, so that a hung disk does not end all scrubbing. */
const STALL_MS = 60_000;

/**
 * Reads a whole store, which may be in use, in a separate process that rests for half of the time.
 * @returns `ERR_STORAGE_CORRUPT` if the store is damaged.
 * @throws RaftError `ERR_DIRECTORY_ABSENT` if its whole directory has gone; `ERR_STORAGE_FAILED` if it cannot be read for
 * another reason; `ERR_ABORTED` if the signal is aborted.
 */
export async function findDamage(peer: PeerId, path: string, signal: AbortSignal): Promise<RaftError | undefined> {
  const own = new AbortController();
  const abort = () => own.abort();
  if (signal.aborted) abort();
  signal.addEventListener("abort", abort);
  let timer: NodeJS.Timeout | undefined;
  // A process that waits for a hung disk may not even die, so this does not wait for its end.
  const stalled = new Promise<never>((_, reject) => {
    const message = `reading the store at ${path} has made no progress for ${STALL_MS} ms`;
    timer = setTimeout(() => reject(new RaftError("ERR_STORAGE_FAILED", message)), STALL_MS);
  });
  try {
    const options = { signal: own.signal, onProgress: () => void timer?.refresh() };
    const { problems } = await Promise.race([readStore({ path, depth: "all", isPaced: true }, options), stalled]);
    if (problems.length > 0) await Promise.race([refuseAbsent(dirname(path)), stalled]);
    return damageOf(peer, path, problems);
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", abort);
    abort();
  }
}

/** A store whose disk is not mounted only seems damaged. */
function refuseAbsent(directory: string): Promise<void> {
  return access(join(directory, IDENTITY_FILE)).catch(() => {
    throw absent(directory, `its ${IDENTITY_FILE} has disappeared`);
  });
}
