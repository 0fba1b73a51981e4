import { RaftError } from "../../../base/errors/errors.ts";
import { BackupEncoder } from "../../../storage/backup/backup-format.ts";
import { delay, performance } from "../../../timers.ts";
import { type PrefixClient, Replaced, readOutline } from "../log/stored-log.ts";
import { EXPIRY_MS, EXPIRY_POLL_MS, readHosts } from "../presence.ts";
import { contentOf } from "./backup-content.ts";

/**
 * Encodes the snapshot in etcd and the log after it as a backup.
 * @throws RaftError `ERR_INVALID_OPTION` if hosts are up or no complete log exists; `ERR_STORAGE_LOST`; EtcdError
 */
export async function* backupOf(place: PrefixClient): AsyncGenerator<Uint8Array> {
  await waitForNoHosts(place);
  const outline = await readOutline(place);
  const encoder = new BackupEncoder();
  try {
    yield* (await contentOf(place, outline)).encode(encoder);
  } catch (error) {
    throw error instanceof Replaced ? hostStarted() : error;
  }
  // If a host started meanwhile, the backup would lack the commands that it acknowledged.
  const hosts = await countHosts(place);
  const { head } = await readOutline(place);
  if (hosts > 0 || head?.mod_revision !== outline.head?.mod_revision) throw hostStarted();
  yield* encoder.end();
}

/** Waits for the leases of killed hosts to expire. A key that outlasts the wait belongs to a live host. */
async function waitForNoHosts(place: PrefixClient): Promise<void> {
  let hosts = await countHosts(place);
  for (const until = performance.now() + EXPIRY_MS; hosts > 0; hosts = await countHosts(place)) {
    if (performance.now() >= until) throw notReady(`${hosts} hosts are up. Stop them first`);
    await delay(EXPIRY_POLL_MS);
  }
}

async function countHosts(place: PrefixClient): Promise<number> {
  return (await readHosts(place)).length;
}

function hostStarted(): RaftError {
  return notReady("a host has started during the move. Stop it, and repeat the move");
}

function notReady(why: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `cannot move the state out of etcd: ${why}`);
}
